package process_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// An observer takes clients like any server. The others go on without it, and it cannot go on without them.
func TestAnObserverServesAndDecidesNothing(t *testing.T) {
	cluster := start(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	do := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	observer, err := cluster.Add()
	do(err)
	logSays(t, ctx, cluster, observer, "members add")
	through := "--data-dir=" + cluster.DataDir(0)
	if out := change(t, "add", "--observer", fmt.Sprintf("4=%s", cluster.RaftAddr(observer)), through, "--json"); !strings.Contains(out, `"role": "observer"`) {
		t.Errorf("add says\n%s", out)
	}
	refused(t, 1, "not a voting member", "transfer", "4", through)

	c := dial(t, cluster.Addrs()[observer])
	w := writers(t, ctx, c, cluster, 8)
	acknowledged(t, ctx, w, 200)
	do(cluster.Kill(observer), cluster.Kill(2)) // two of four servers: a majority of the voters is left
	acknowledged(t, ctx, w, w.Acknowledged()+200)
	refused(t, 1, "observer 4 because it is unreachable", "promote", "4", through)
	do(cluster.Run(observer), cluster.Run(2), cluster.WaitReady(ctx, observer), cluster.WaitReady(ctx, 2))
	do(w.Stop(ctx)) // fails if a write has
	_, err = cluster.Agreed(ctx)
	do(err)

	do(cluster.Kill(0), cluster.Kill(1), cluster.Kill(2))
	stale, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs()[observer:], Level: client.Stale})
	do(err)
	if names, _, err := stale.Children(ctx, "/load"); err != nil || len(names) != 8 {
		t.Errorf("a stale read without the others: %q, %v", names, err)
	}
	for refused := false; !refused; { // a server takes some seconds to say so, and longer on a busy machine
		soon, stop := context.WithTimeout(ctx, 4*time.Second)
		_, err := client.Dial(soon, client.Config{Servers: cluster.Addrs()[observer:]})
		if refused = errors.Is(err, client.ErrNoQuorum); err == nil || ctx.Err() != nil {
			t.Fatalf("a client that wants the newest data: %v", err)
		}
		stop()
	}
	do(stale.Close(ctx), cluster.Run(0), cluster.Run(1), cluster.WaitReady(ctx, observer))
	if out := change(t, "promote", "4", through); out != "server 4 votes now\n" {
		t.Errorf("promote says %q", out)
	}
}
