package main

import (
	"context"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestLeader: when the leader stops, the other process leads and writes the plan.
func TestLeader(t *testing.T) {
	cluster := servertest.Start(t, 1)
	t.Setenv("COXSWAIN_SERVERS", strings.Join(cluster.Addrs(), ","))
	plans, err := cluster.Client(t).AddWatch(t.Context(), "/plan", client.WithNode())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- run(ctx, name) }()
		for event := range plans.C() {
			if strings.HasSuffix(string(event.Data), "by "+name) {
				break
			}
		}
		stop()
		if err := <-ended; ctx.Err() == nil {
			t.Error(err)
		}
	}
}
