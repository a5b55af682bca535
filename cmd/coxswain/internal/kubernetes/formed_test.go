package kubernetes

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/server"
)

func TestPrepareWaitsAfterLosingAllVolumes(t *testing.T) {
	for _, joins := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			writeFiles(t, dir, map[string]string{formedKey: "true"})
			var log strings.Builder
			var peerReady atomic.Bool
			s := &Set{name: "zk", formedFile: filepath.Join(dir, formedKey), log: zerolog.New(&log).Level(zerolog.InfoLevel)}
			s.admin = func(_ context.Context, _ int, _ string, result any) error {
				if !peerReady.Load() {
					return syscall.ECONNREFUSED
				}
				*result.(*server.Status) = server.Status{Server: 1, Ready: true, UsedIDs: []uint64{1, 2}}
				return nil
			}
			config := server.Config{ID: 2, DataDir: t.TempDir(), AdvertiseRaftAddr: s.raftAddr(2), Members: map[uint64]string{1: s.raftAddr(1), 2: s.raftAddr(2)}}
			done := make(chan error, 1)
			go func() {
				_, err := s.Prepare(t.Context(), &config)
				done <- err
			}()
			synctest.Wait()
			if len(done) > 0 || !strings.Contains(log.String(), "kubectl patch configmap zk-formed") {
				t.Fatalf("the server does not wait with a remedy; log: %s", &log)
			}
			// Either a survivor returns, or the operator asks for an empty cluster.
			if joins {
				peerReady.Store(true)
			} else if err := os.Remove(s.formedFile); err != nil {
				t.Fatal(err)
			}
			if err := <-done; err != nil || config.Join != joins {
				t.Errorf("Join = %t, want %t: %v", config.Join, joins, err)
			}
		})
	}
}

func TestRolloutRecordsFormedCluster(t *testing.T) {
	for name, c := range map[string]struct {
		leader  uint64
		record  string // empty if access is denied
		patches bool
	}{
		"no leader yet": {0, `{}`, false},
		"formed":        {1, `{}`, true},
		"recorded":      {1, `{"data":{"formed":"true"}}`, false},
		"older chart":   {1, "", false},
	} {
		var patched atomic.Bool
		s := mockSet(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case strings.HasSuffix(r.URL.Path, "/statefulsets/zk"):
				io.WriteString(w, `{"spec":{"replicas":1},"status":{"updateRevision":"r"}}`)
			case r.URL.Path != "/api/v1/namespaces/shop/configmaps/zk-formed":
				servePods("zk-1")(w, r)
			case c.record == "":
				w.WriteHeader(http.StatusForbidden)
			case r.Method == http.MethodPatch:
				body, _ := io.ReadAll(r.Body)
				if kind := r.Header.Get("Content-Type"); kind != "application/merge-patch+json" || string(body) != `{"data":{"formed":"true"}}`+"\n" {
					t.Errorf("%s: patch of type %s: %s", name, kind, body)
				}
				patched.Store(true)
				w.Write(body)
			default:
				io.WriteString(w, c.record)
			}
		})
		s.admin = func(_ context.Context, _ int, _ string, result any) error {
			*result.(*health.Cluster) = health.Cluster{Leader: c.leader, Servers: []health.Server{
				{ID: 1, RaftAddr: s.raftAddr(1), Role: "leader", Answers: true, Report: &health.Report{Ready: true}},
			}}
			return nil
		}
		_, _, err := s.Rollout("").plan(t.Context())
		if patched.Load() != c.patches || (err == nil) != (c.leader != 0) {
			t.Errorf("%s: patched = %t: %v", name, patched.Load(), err)
		}
	}
}
