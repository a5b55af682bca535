package servertest_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// stale makes a client one of level Stale, which knows only server i.
func stale(c *servertest.Cluster, i int) func(*client.Config) {
	return func(config *client.Config) { config.Level, config.Servers = client.Stale, c.Addrs()[i:i+1] }
}

func TestStaleReadsNeedNoQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var configs []*server.Config
		c := servertest.StartVirtual(t, 3, func(config *server.Config) { configs = append(configs, config) })
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		writer := c.Client(t)
		for _, path := range []string{"/a", "/b", "/c"} { // a server that restarts without a quorum may not know that the newest was committed
			if _, _, err := writer.Create(ctx, path, []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		before := c.Client(t, stale(c, 0))
		for { // until this server has the write, and knows that
			var at time.Time
			node, err := before.Get(ctx, "/c", client.UpToDateAt(&at))
			if err == nil && string(node.Data) == "x" && !at.IsZero() {
				break
			}
			if err != nil && !errors.Is(err, client.ErrNoNode) {
				t.Fatal(err)
			}
		}
		c.Kill(1)
		c.Kill(2)
		lost := time.Now()
		for name, cl := range map[string]*client.Client{"connected before": before, "connected after": c.Client(t, stale(c, 0))} {
			bubble.Step(t, name, func(t *testing.T) {
				var at time.Time
				if node, err := cl.Get(ctx, "/a", client.UpToDateAt(&at)); err != nil || string(node.Data) != "x" || at.IsZero() || at.After(lost) {
					t.Errorf("got %q as of %v, %v", node.Data, at, err)
				}
				if names, _, err := cl.Children(ctx, "/", client.AtLevel(client.Stale)); err != nil || len(names) == 0 {
					t.Errorf("got %q, %v", names, err)
				}
				for entry, err := range cl.List(ctx, "/", client.UpToDateAt(&at)) {
					if err != nil || at.IsZero() {
						t.Errorf("got %+v as of %v, %v", entry, at, err)
					}
				}
			})
		}

		c.Kill(0)
		again, err := server.Start(*configs[0])
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := again.Close(); err != nil {
				t.Error(err)
			}
		}()
		bubble.Step(t, "after a restart the age is unknown", func(t *testing.T) {
			cl := c.Client(t, func(config *client.Config) { config.Level, config.Servers = client.Stale, []string{again.ClientAddr()} })
			for {
				at := time.Now()
				node, err := cl.Get(ctx, "/a", client.UpToDateAt(&at))
				if errors.Is(err, client.ErrNoNode) && at.IsZero() {
					continue // it is still reading its log
				}
				if err != nil || string(node.Data) != "x" || !at.IsZero() {
					t.Errorf("got %q as of %v, %v", node.Data, at, err)
				}
				return
			}
		})
	})
}

// Whatever the server has missed: an answer shows each write that had returned at the time for which it claims to be up to date.
func TestAStaleAnswerIsNoOlderThanItSays(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := servertest.StartVirtual(t, 3)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		away := (c.Leader() + 1) % 3
		writer := c.Client(t, func(config *client.Config) { config.Servers = []string{c.Addrs()[(away+1)%3], c.Addrs()[(away+2)%3]} })
		reader := c.Client(t, stale(c, away))
		if _, _, err := writer.Create(ctx, "/n", nil); err != nil {
			t.Fatal(err)
		}
		returned := []time.Time{time.Now()} // when version i was acknowledged
		read := func() (behind int) {
			var at time.Time
			node, err := reader.Get(ctx, "/n", client.UpToDateAt(&at))
			if errors.Is(err, client.ErrNoNode) && at.Before(returned[0]) {
				return len(returned)
			}
			if err != nil {
				t.Fatal(err)
			}
			if next := int(node.Stat.Version) + 1; next < len(returned) && !at.Before(returned[next]) {
				t.Fatalf("version %d is said to be up to date at %v, and version %d had returned at %v", next-1, at, next, returned[next])
			}
			return len(returned) - 1 - int(node.Stat.Version)
		}
		write := func() {
			if _, err := writer.Set(ctx, "/n", []byte(strconv.Itoa(len(returned)))); err != nil {
				t.Fatal(err)
			}
			returned = append(returned, time.Now())
		}
		for range 3 {
			c.Partition([]int{away}, []int{(away + 1) % 3, (away + 2) % 3})
			for read() < 20 {
				write()
			}
			c.Heal()
			for read() > 0 {
				write()
			}
		}
	})
}

func TestAStaleClientOnlyReads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := servertest.StartVirtual(t, 1)
		ctx := t.Context()
		cl, usual := c.Client(t, stale(c, 0)), c.Client(t)
		var at time.Time
		for name, err := range map[string]error{
			"create":                  func() error { _, _, err := cl.Create(ctx, "/a", nil); return err }(),
			"transaction":             func() error { _, err := cl.Txn(ctx, client.If(client.AbsentOp("/a"))); return err }(),
			"sync":                    cl.Sync(ctx),
			"watch":                   func() error { _, err := cl.AddWatch(ctx, "/"); return err }(),
			"one-shot watch":          func() error { var w *client.Watch; _, err := cl.Get(ctx, "/", client.WithWatch(&w)); return err }(),
			"register":                func() error { _, err := cl.Register(ctx, "/a", nil); return err }(),
			"export":                  func() error { _, err := cl.Export(ctx); return err }(),
			"another level":           func() error { _, err := cl.Get(ctx, "/", client.AtLevel(client.Linearizable)); return err }(),
			"at least":                func() error { _, err := cl.Get(ctx, "/", client.AtLeast(1)); return err }(),
			"stale in a session":      func() error { _, err := usual.Get(ctx, "/", client.AtLevel(client.Stale)); return err }(),
			"up to date in a session": func() error { _, err := usual.Get(ctx, "/", client.UpToDateAt(&at)); return err }(),
		} {
			if !errors.Is(err, client.ErrBadArguments) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if info := cl.Session(); info.ID != 0 || info.Valid() || cl.SessionContext().Err() == nil {
			t.Errorf("it has a session: %+v", info)
		}
		if err := cl.Close(ctx); err != nil {
			t.Error(err)
		}
	})
}
