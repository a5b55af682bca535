package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestSmallRequestPassesLargeWritesOfItsCaller(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		s := serve(t, cluster, cluster.Leader())
		put := func(path, value string) {
			if a := s.ask(t, "PUT /v1/nodes"+path, value); a.status >= http.StatusMultipleChoices {
				t.Errorf("PUT %s: %d %s", path, a.status, a.body)
			}
		}
		const writers, delay = 3, 100 * time.Millisecond
		for i := range writers {
			put(fmt.Sprint("/", i), strings.Repeat("x", 5000)) // opens the client
		}
		put("/small", "")
		cluster.DelayPeers(delay)
		var written atomic.Int32
		var writing sync.WaitGroup
		defer writing.Wait()
		for i := range writers {
			writing.Go(func() {
				put(fmt.Sprint("/", i), strings.Repeat("x", 500_000))
				written.Add(1)
			})
		}
		time.Sleep(delay / 2) // they wait for a turn
		put("/small", "x")
		if n := written.Load(); n > 1 {
			t.Errorf("the small write has waited for %d large ones", n)
		}
	})
}
