package kubernetes

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/server"
)

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPrepareChoosesIdentity(t *testing.T) {
	const identity = `{"format":1,"cluster":"coxswain","replica":7,"hostname":"zk-2","raft_addr":"zk-2.zk:7182","joined":true}`
	running := server.Status{Server: 1, Ready: true, UsedIDs: []uint64{1, 2, 3, 12}}
	for name, c := range map[string]struct {
		files   map[string]string
		removed bool
		peer    server.Status // of pod 5; the zero value is unreachable
		want    string
	}{
		"new cluster":        {want: "2 false"},
		"existing data":      {files: map[string]string{"identity.json": identity}, peer: running, want: "7 true"},
		"lost volume":        {peer: running, want: "22 true"},
		"removed":            {files: map[string]string{"identity.json": identity}, removed: true, peer: running, want: "22 true"},
		"removed, no peers":  {files: map[string]string{"identity.json": identity}, removed: true, want: "waiting to join"},
		"no quorum":          {peer: server.Status{Server: 1, UsedIDs: []uint64{1}}, want: "waiting to join"},
		"peer is an old one": {peer: server.Status{Server: 1, Ready: true}, want: "waiting to join"},
		"damaged identity":   {files: map[string]string{"identity.json": "{"}, peer: running, want: "missing or damaged"},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			writeFiles(t, dir, c.files)
			s := &Set{name: "zk", admin: func(_ context.Context, n int, _ string, result any) error {
				if n != 5 || c.peer.Server == 0 {
					return syscall.ECONNREFUSED
				}
				*result.(*server.Status) = c.peer
				return nil
			}}
			prepare := func() (server.Config, error) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				config := server.Config{ID: 2, DataDir: dir, AdvertiseRaftAddr: s.raftAddr(2), Members: map[uint64]string{1: s.raftAddr(1), 2: s.raftAddr(2)}}
				_, err := s.Prepare(ctx, &config)
				return config, err
			}
			config, err := prepare()
			if c.removed {
				config.Fatal(&consensus.Refusal{Reason: consensus.ReasonRemoved})
				config, err = prepare()
				if id, _ := consensus.StoredID(dir + ".removed"); id != 7 {
					t.Errorf("%s: the old data was not kept", name)
				}
			}
			got := fmt.Sprint(config.ID, config.Join)
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%s: got %s, want %s", name, got, c.want)
			}
		})
	}
}

// mockSet returns a Set whose API server is handler.
func mockSet(t *testing.T, handler http.HandlerFunc) *Set {
	t.Helper()
	mock, account := httptest.NewTLSServer(handler), t.TempDir()
	t.Cleanup(mock.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: mock.Certificate().Raw})
	writeFiles(t, account, map[string]string{"token": "secret\n", "namespace": "shop", "ca.crt": string(ca)})
	return &Set{name: "zk", api: api{mock.URL, account}}
}

func TestDepartureWaitsOnlyIfSurplusOrUnknown(t *testing.T) {
	for _, c := range []struct {
		status int
		body   string
		waits  bool
	}{
		{200, `{"spec":{"replicas":4}}`, false},
		{200, `{"spec":{"replicas":3}}`, true},
		{200, `{"spec":{"replicas":0}}`, false},
		{200, `{"metadata":{"deletionTimestamp":"2026-01-01T00:00:00Z"},"spec":{"replicas":3}}`, false},
		{200, `{"spec":`, true},
		{404, "", false},
		{403, "", false},
		{503, "", true},
	} {
		s := mockSet(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/apis/apps/v1/namespaces/shop/statefulsets/zk" || r.Header.Get("Authorization") != "Bearer secret" {
				t.Errorf("request %s with %v", r.URL, r.Header)
			}
			w.WriteHeader(c.status)
			io.WriteString(w, c.body)
		})
		second := make(chan os.Signal, 1) // consumed only by a server that waits
		second <- syscall.SIGTERM
		(&Pod{s, 4}).awaitDeparture(t.Context(), nil, second)
		if waited := len(second) == 0; waited != c.waits {
			t.Errorf("%d %s: waited is %v", c.status, c.body, waited)
		}
	}
}

func TestRolloutBlockers(t *testing.T) {
	pods := map[int]podState{1: {ready: true}, 2: {ready: true}, 3: {ready: true}}
	voter := func(n int) member {
		return member{id: uint64(n), ordinal: n, votes: true, responds: true, healthy: true}
	}
	for want, all := range map[string]members{
		"no server reports a leader": nil,
		"server 4 is still a member": {voter(1), voter(2), voter(3), {id: 4, ordinal: 4, votes: true}, {id: 5, ordinal: 5, votes: true}},
		"server 9 is not healthy":    {voter(1), voter(2), voter(3), {id: 9, votes: true}},
		"pod 3 is not a voter":       {voter(1), voter(2), {id: 3, ordinal: 3, responds: true, healthy: true}},
	} {
		if n, err := nextReplacement(3, "new", pods, all); n != 0 || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got pod %d and %v, want %s", n, err, want)
		}
	}
}

// servePods returns an API server on which the named pods are ready.
func servePods(names ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains(names, strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/shop/pods/")) {
			http.NotFound(w, r)
			return
		}
		io.WriteString(w, `{"metadata":{"uid":"u","labels":{"app.kubernetes.io/name":"zk","controller-revision-hash":"r"}},
			"status":{"conditions":[{"type":"Ready","status":"True"}],"containerStatuses":[{"name":"coxswain","started":true}]}}`)
	}
}

func TestSidecarDoesNotMakePodRunning(t *testing.T) {
	pods, err := mockSet(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"metadata":{"labels":{"app.kubernetes.io/name":"zk"}},
			"status":{"containerStatuses":[{"name":"coxswain","started":false},{"name":"proxy","started":true}]}}`)
	}).pods(t.Context())
	if pod, found := pods[1]; err != nil || !found || pod.running {
		t.Errorf("got %v, %v", pods, err)
	}
}

func TestPodsAreReadByName(t *testing.T) {
	ready := podState{uid: "u", revision: "r", running: true, ready: true}
	if pods, err := mockSet(t, servePods("zk-1", "zk-7")).pods(t.Context()); err != nil || !maps.Equal(pods, map[int]podState{1: ready, 7: ready}) {
		t.Errorf("got %v, %v", pods, err)
	}
}

func TestSoleMemberBootstrapsOnlyWhenAlone(t *testing.T) {
	for name, api := range map[string]http.HandlerFunc{
		"alone":          servePods("zk-1"),
		"scaled by hand": servePods("zk-1", "zk-2", "zk-3"),
		"unknown":        func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s := mockSet(t, api)
		s.log = zerolog.New(io.Discard).Level(zerolog.InfoLevel).Hook(zerolog.HookFunc(func(*zerolog.Event, zerolog.Level, string) { cancel() }))
		s.admin = func(context.Context, int, string, any) error { return syscall.ECONNREFUSED }
		config := server.Config{ID: 1, DataDir: t.TempDir(), AdvertiseRaftAddr: s.raftAddr(1), Members: map[uint64]string{1: s.raftAddr(1)}}
		if _, err := s.Prepare(ctx, &config); (err == nil) != (name == "alone") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestSurplusServerOutlastsABriefRefusal(t *testing.T) {
	var requests atomic.Int32
	second := make(chan os.Signal, 1)
	s := mockSet(t, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) > 1 {
			second <- syscall.SIGTERM
			w.WriteHeader(http.StatusForbidden)
		}
		io.WriteString(w, `{"spec":{"replicas":1}}`)
	})
	if (&Pod{s, 3}).awaitDeparture(t.Context(), nil, second); len(second) > 0 {
		t.Error("the server stopped before it was removed")
	}
}

func tokenUntil(expiry time.Time) string {
	return "header." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, expiry.Unix())) + ".signature"
}

func TestExpiredTokenIsNotAnUninstallation(t *testing.T) {
	for left, waits := range map[time.Duration]bool{-time.Minute: true, time.Hour: false} {
		s := mockSet(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
		writeFiles(t, s.api.account, map[string]string{"token": tokenUntil(time.Now().Add(left))})
		second := make(chan os.Signal, 1) // consumed only by a server that waits
		second <- syscall.SIGTERM
		(&Pod{s, 4}).awaitDeparture(t.Context(), nil, second)
		if waited := len(second) == 0; waited != waits {
			t.Errorf("with a token that is valid for %v, waited is %v", left, waited)
		}
	}
}

func FuzzTokenExpired(f *testing.F) {
	f.Add(tokenUntil(time.Unix(1, 0)))
	f.Fuzz(func(t *testing.T, token string) {
		if tokenExpired(token, time.Unix(0, 0)) {
			t.Errorf("%q expired before 1970", token)
		}
	})
}
