//go:build linux

package storms

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// TestManySessionsComeBack: a server with many sessions is killed and starts again. All their clients come back at once, and no
// session expires before its turn has come, however long that takes.
func TestManySessionsComeBack(t *testing.T) {
	c := start(t, 1)
	n := size(300, 19_400)
	clients, errs := make([]*client.Client, n), make([]error, n)
	turns := make(chan struct{}, 256)
	var all sync.WaitGroup
	for i := range n {
		turns <- struct{}{}
		all.Go(func() {
			defer func() { <-turns }()
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if clients[i], errs[i] = client.Dial(ctx, client.Config{Servers: c.Addrs()}); errs[i] == nil {
				_, _, errs[i] = clients[i].Create(ctx, fmt.Sprintf("/%d", i), nil, client.Ephemeral())
			}
		})
	}
	all.Wait()
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel() // their sessions end with the server
		for _, cl := range clients {
			if cl != nil {
				all.Go(func() { _ = cl.Close(ctx) })
			}
		}
		all.Wait()
	})
	if err := some(errs); err != nil {
		t.Fatal(err)
	}
	if err := c.Kill(0); err != nil {
		t.Fatal(err)
	}
	if err := c.Run(0); err != nil {
		t.Fatal(err)
	}
	begin, expired := time.Now(), 0
	testkit.Within(t, patience, "every session is attached again or has expired", func() bool {
		back := 0
		expired = 0
		for _, cl := range clients {
			switch state, _ := cl.State(); {
			case state == client.Connected:
				back++
			case state.Final():
				expired++
			}
		}
		status, err := c.Status(t.Context(), 0)
		return err == nil && status.Connections == back && back+expired == n
	})
	if expired > 0 {
		t.Errorf("%d of %d sessions have expired", expired, n)
	}
	t.Logf("%d sessions were back after %v", n-expired, time.Since(begin).Round(time.Millisecond))
}
