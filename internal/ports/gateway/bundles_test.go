package gateway_test

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func bundleOf(steps ...step) string {
	var body strings.Builder
	for _, s := range steps {
		fmt.Fprintf(&body, "%s HTTP/1.1\r\nContent-Length: %d\r\n", s.request, len(s.body))
		if s.header != "" {
			body.WriteString(s.header + "\r\n")
		}
		body.WriteString("\r\n" + s.body)
	}
	return body.String()
}

// bundle sends steps in one request, and checks each response.
func (s *site) bundle(t *testing.T, steps []step, headers ...string) {
	t.Helper()
	pending := len(steps)
	for line := range strings.Lines(s.expect(t, 200, "POST /v1/bundles", bundleOf(steps...), headers...).body) {
		fields := strings.SplitN(line, " ", 3)
		index, _ := strconv.Atoi(fields[0])
		if want := steps[index]; fields[1] != strconv.Itoa(want.status) || !strings.Contains(fields[2], want.want) {
			t.Errorf("%s: %.200s\nwant %d with %s", want.request, line, want.status, want.want)
		}
		pending--
	}
	if pending != 0 {
		t.Errorf("%d responses are missing", pending)
	}
}

func TestBundledRequestsHaveTheirOwnOutcomes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		s.expect(t, 201, "PUT /v1/nodes/a", "one\ntwo")
		s.expect(t, 201, "PUT /v1/nodes/large", strings.Repeat("x", 16<<10+1))
		steps := []step{
			{"GET /v1/nodes/a", "", "", 200, `"text":"one\ntwo"`},
			{"GET /v1/nodes/absent", "", "", 404, "NoNode"},
			{"GET /v1/nodes/large", "", "", 421, "SendAlone"},
			{"PUT /v1/nodes/b", "\xff\r\n\r\n", "Idempotency-Key: b", 201, `"data_length":5`},
			{"PUT /v1/nodes/a?version=7", "x", "", 412, "BadVersion"},
			{"POST /v1/transactions", `{"then":[{"enqueue":{"queue":"q"}}]}`, "Idempotency-Key: q", 200, "/queues/q/items/"},
			{"PUT /v1/nodes/a?wrong=1", "", "", 400, "unknown parameter"},
			{"GET /v1/nodes/a/../b", "", "", 400, "component"},
			{"GET /v1/watch/a", "", "", 421, "SendAlone"},
			{"POST /v1/transactions", `{"then":[{"get":{"path":"/large"}}]}`, "", 421, "SendAlone"},
			{"HEAD /v1/nodes/a", "", "", 421, ""},
			{"GET /v1/nodes/a?level=stale", "", "", 421, "SendAlone"},
			{"POST /v1/bundles", "", "", 421, "SendAlone"},
		}
		s.bundle(t, steps)
		var metrics strings.Builder
		s.WriteMetrics(&metrics)
		for _, want := range []string{"{status=\"2xx\"} 5\n", "{status=\"4xx\"} 4\n"} {
			if !strings.Contains(metrics.String(), want) {
				t.Errorf("%s\nwant %s", &metrics, want)
			}
		}
		s.bundle(t, steps)
		s.run(t, []step{steps[3], steps[5], {"GET /v1/queues/q", "", "", 200, `"length":1`}, {"GET /v1/nodes/b?as=base64", "", "", 200, `"version":0`}})
	})
}

func TestInvalidBundleRunsNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		put := bundleOf(step{request: "PUT /v1/nodes/a", body: "value"})
		s.run(t, []step{
			{"POST /v1/bundles", put + "nonsense\r\n\r\n", "", 400, "request 1 of the bundle"},
			{"POST /v1/bundles", put + put[:len(put)-1], "", 400, "request 1 of the bundle"},
			{"POST /v1/bundles", strings.Repeat(put, 33), "", 421, "too many"},
			{"POST /v1/bundles", put + bundleOf(step{request: "PUT /v1/nodes/a", body: strings.Repeat("x", 4<<10)}), "", 421, "too large"},
			{"POST /v1/bundles", put, "Sec-Fetch-Site: cross-site", 403, "CrossOrigin"},
			{"GET /v1/nodes/a", "", "", 404, ""},
			{"POST /v1/bundles", strings.Repeat(put, 32), "", 200, "31 20"},
		})
	})
}

func TestBundleHasOnlyItsCallersRights(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster, root := startWithSuperUser(t)
		err := cmp.Or(admin.RolesOf(root).Put(ctx, "team", access.Grant{Perms: access.All, Pattern: "/own"}), admin.UsersOf(root).Put(ctx, "bob", "team"))
		token, tokenErr := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
		if err := cmp.Or(err, tokenErr, admin.Require(ctx, root, true)); err != nil {
			t.Fatal(err)
		}
		s := serve(t, cluster, 0)
		s.expect(t, 201, "PUT /v1/nodes/own", "mine", basic("root", "secret"))
		s.expect(t, 201, "PUT /v1/nodes/secret", strings.Repeat("x", 100_000), basic("root", "secret"))
		steps := []step{
			{"GET /v1/nodes/own", "", "", 200, "mine"},
			{"GET /v1/nodes/secret", "", "", 403, "NoAuth"}, // which does not reveal that it is large
			{"PUT /v1/nodes/secret", "", "", 403, "NoAuth"},
			{"PUT /v1/nodes/secret", "", basic("root", "secret"), 421, "login"},
		}
		s.bundle(t, steps, "Authorization: Bearer "+token.Reveal())
		s.expect(t, 401, "POST /v1/bundles", bundleOf(steps...))
	})
}

func TestBundleStaysInItsNamespace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithSuperUser(t)
		for _, name := range []string{"a", "b"} {
			if err := admin.NamespacesOf(root).Create(t.Context(), admin.NamespaceSpec{Namespace: access.Namespace{Name: name}}); err != nil {
				t.Fatal(err)
			}
		}
		s, login := serve(t, cluster, 0), basic("root", "secret")
		s.expect(t, 200, "POST /v1/bundles?namespace=a", bundleOf(step{request: "PUT /v1/nodes/one"}, step{request: "PUT /v1/nodes/two?namespace=b"}), login)
		s.bundle(t, []step{
			{"GET /v1/nodes/one?namespace=a", "", "", 200, `"path":"/one"`},
			{"GET /v1/nodes/one", "", "", 404, ""},
			{"GET /v1/nodes/two?namespace=a", "", "", 404, ""},
			{"GET /v1/nodes/two?namespace=b", "", "", 404, ""},
		}, login)
	})
}

func TestBundledRequestDelaysNoOtherAndIsAbandoned(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		leader := cluster.Leader()
		follower, third := (leader+1)%3, (leader+2)%3
		alone, other := serve(t, cluster, follower), serve(t, cluster, leader)
		alone.expect(t, 201, "PUT /v1/nodes/key", "first")
		cluster.Partition([]int{follower}, []int{leader, third})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		body := bundleOf(step{request: "PUT /v1/nodes/key", body: "old"}, step{request: "PUT /v1/nodes/key?version=invalid"})
		r, err := http.NewRequestWithContext(ctx, "POST", alone.url+"/v1/bundles", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		response, err := alone.transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		lines := bufio.NewScanner(response.Body)
		if !lines.Scan() || !strings.HasPrefix(lines.Text(), "1 400 ") || lines.Scan() {
			t.Fatalf("want only the rejection: %q, %v", lines.Text(), lines.Err())
		}
		other.expect(t, 200, "PUT /v1/nodes/key", "new")
		cluster.Heal()
		cluster.WaitReady(follower)
		time.Sleep(3 * time.Second) // until the gateway has reconnected
		alone.run(t, []step{{"PUT /v1/nodes/later", "", "", 201, ""}, {"GET /v1/nodes/key", "", "", 200, "new"}})
	})
}

func TestLargeValuesAreAttached(t *testing.T) {
	const media = "application/vnd.coxswain.attached"
	const accept = "Accept: " + media + ", application/json;q=0.9"
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		var attached string
		for i, size := range []int{4 << 10, 4<<10 - 1, 300_000} {
			value := strings.Repeat("\n\xff"+strconv.Itoa(i), size)[:size]
			s.ask(t, "PUT /v1/nodes/a", value)
			s.expect(t, 201, "POST /v1/queues/q", value)
			a := s.expect(t, 200, "GET /v1/nodes/a", "", accept)
			line, rest, _ := strings.Cut(a.body, "\n")
			isAttached := a.header.Get("Content-Type") == media
			if isAttached != (size >= 4<<10) || isAttached && rest != value || strings.Contains(line, `"base64"`) == isAttached {
				t.Errorf("%d bytes: %s, %.200s", size, a.header.Get("Content-Type"), line)
			}
			attached += rest
			if a := s.expect(t, 200, "GET /v1/nodes/a", "", "Accept: application/json, */*"); a.header.Get("Content-Type") == media {
				t.Errorf("%d bytes are attached for a client that did not ask", size)
			}
		}
		line, rest, _ := strings.Cut(s.expect(t, 200, "POST /v1/queues/q/batch?take=3", "", accept, s.open(t, "")).body, "\n")
		var batch struct{ Items []struct{ Attached int } }
		if err := json.Unmarshal([]byte(line), &batch); err != nil || fmt.Sprint(batch.Items) != "[{4096} {0} {300000}]" || rest != attached {
			t.Errorf("claimed: %v, %v, and %d bytes", batch, err, len(rest))
		}
	})
}
