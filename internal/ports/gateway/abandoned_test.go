package gateway_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// The gateway's connection outlasts a short partition, and its session a long one.
func TestAbandonedWriteIsNotResent(t *testing.T) {
	for _, partition := range []time.Duration{100 * time.Millisecond, 3 * time.Second} {
		t.Run(partition.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster := servertest.StartVirtual(t, 3)
				leader := cluster.Leader()
				follower, third := (leader+1)%3, (leader+2)%3
				alone, other := serve(t, cluster, follower), serve(t, cluster, leader)
				alone.run(t, []step{{"PUT /v1/nodes/key", "first", "", 201, ""}})
				cluster.Partition([]int{follower}, []int{leader, third})
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				r, err := http.NewRequestWithContext(ctx, "PUT", alone.url+"/v1/nodes/key", strings.NewReader("old"))
				if err != nil {
					t.Fatal(err)
				}
				if response, err := alone.transport.RoundTrip(r); err == nil {
					t.Fatalf("without a quorum: %s", response.Status)
				}
				time.Sleep(partition)
				other.run(t, []step{{"PUT /v1/nodes/key", "new", "", 200, ""}})
				cluster.Heal()
				cluster.WaitReady(follower)
				time.Sleep(3 * time.Second) // until the gateway has reconnected
				alone.run(t, []step{{"PUT /v1/nodes/later", "", "", 201, ""}, {"GET /v1/nodes/key", "", "", 200, "new"}})
			})
		})
	}
}

func TestAbandonedWaitBlocksNobody(t *testing.T) {
	for _, path := range []string{"/v1/locks/l", "/v1/elections/e"} {
		bubble.Run(t, path, func(t *testing.T) {
			s := serve(t, servertest.StartVirtual(t, 1), 0)
			holder, quitter, next := s.open(t, "?ttl=10m"), s.open(t, "?ttl=10m"), s.open(t, "?ttl=10m")
			s.expect(t, 200, "POST "+path, "", holder)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			r, err := http.NewRequestWithContext(ctx, "POST", s.url+path+"?wait=1m", nil)
			if err != nil {
				t.Fatal(err)
			}
			name, value, _ := strings.Cut(quitter, ": ")
			r.Header.Set(name, value)
			if response, err := s.transport.RoundTrip(r); err == nil {
				t.Fatalf("the request did not wait: %s", response.Status)
			}
			time.Sleep(time.Second) // virtual
			s.expect(t, 200, "DELETE /v1/session", "", holder)
			s.expect(t, 200, "POST "+path+"?wait=1s", "", next)
		})
	}
}

func TestLongPath(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		path := "/v1/nodes/" + strings.Repeat("%25", 32<<10-1)
		for request, want := range map[string]int{"PUT " + path: 201, "PUT " + path + "a": 413} {
			if got := s.ask(t, request, "value").status; got != want {
				t.Errorf("a request of %d bytes: status %d, want %d", len(request), got, want)
			}
		}
		if got := s.ask(t, "GET "+path, ""); !strings.Contains(got.body, "value") {
			t.Errorf("reading it: status %d", got.status)
		}
	})
}
