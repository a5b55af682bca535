package gateway_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// The gateway's session outlasts the partition, and its client would resend the write.
func TestAbandonedWriteIsNotResent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3, servertest.WithNewestLevel())
		alone, other := serve(t, cluster, 0), serve(t, cluster, 1)
		alone.run(t, []step{{"PUT /v1/nodes/key", "first", "", 201, ""}})
		cluster.Partition([]int{0}, []int{1, 2})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r, err := http.NewRequestWithContext(ctx, "PUT", alone.url+"/v1/nodes/key", strings.NewReader("old"))
		if err != nil {
			t.Fatal(err)
		}
		if response, err := alone.transport.RoundTrip(r); err == nil {
			t.Fatalf("without a quorum: %s", response.Status)
		}
		time.Sleep(3 * time.Second) // until the server's lease has lapsed
		other.run(t, []step{{"PUT /v1/nodes/key", "new", "", 200, ""}})
		cluster.Heal()
		cluster.WaitReady(0)
		time.Sleep(3 * time.Second) // until the gateway has reconnected
		alone.run(t, []step{{"PUT /v1/nodes/later", "", "", 201, ""}, {"GET /v1/nodes/key", "", "", 200, "new"}})
	})
}

func TestLongPath(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1, servertest.WithNewestLevel()), 0)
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
