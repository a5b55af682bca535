package main

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestReport: of several processes that are started at the same time, one does the work.
func TestReport(t *testing.T) {
	cluster := servertest.Start(t, 1)
	t.Setenv("COXSWAIN_SERVERS", strings.Join(cluster.Addrs(), ","))
	var worked atomic.Int32
	work := func(context.Context) ([]byte, error) {
		worked.Add(1)
		return []byte("done"), nil
	}
	ended := make(chan error)
	for range 3 {
		go func() { ended <- report(t.Context(), "2026-12-24", work) }()
	}
	for range 3 {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	if node, err := cluster.Client(t).Get(t.Context(), "/reports/2026-12-24"); worked.Load() != 1 || string(node.Data) != "done" {
		t.Errorf("worked %d times, result %q: %v", worked.Load(), node.Data, err)
	}
}
