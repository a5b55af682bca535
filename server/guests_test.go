package server_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/slow"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/overload"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// regions is a cluster whose server 0 is near to all clients.
type regions struct {
	*servertest.Cluster
	t *testing.T
}

func inRegions(t *testing.T, limit servertest.Option, test func(*testing.T, regions)) {
	synctest.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3, servertest.WithNewestLevel(), limit)
		cluster.Delay(20*time.Millisecond, 1, 2)
		test(t, regions{cluster, t})
	})
}

// movers returns n clients that start at servers 1 and 2 in turn, and also know server 0.
func (r regions) movers(n int) (clients []*client.Client) {
	r.RefuseClients(0)
	defer r.AdmitClients(0)
	for i := range n {
		clients = append(clients, r.Client(r.t, func(c *client.Config) { c.Servers = []string{r.Addrs()[0], r.Addrs()[1+i%2]} }))
	}
	return clients
}

// local returns a client that knows only server 0.
func (r regions) local() *client.Client {
	return r.Client(r.t, func(c *client.Config) { c.Servers = r.Addrs()[:1] })
}

// want checks the number of clients on each server.
func (r regions) want(clients []*client.Client, want ...int) {
	r.t.Helper()
	got := make([]int, r.Len())
	for _, c := range clients {
		got[c.Session().Server-1]++
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("clients per server = %v, want %v", got, want)
	}
}

// undisturbed returns a function that checks that no client's state has changed since this call.
func (r regions) undisturbed(clients ...*client.Client) func() {
	var changes []<-chan struct{}
	for _, c := range clients {
		_, changed := c.State()
		changes = append(changes, changed)
	}
	return func() {
		r.t.Helper()
		for i, changed := range changes {
			select {
			case <-changed:
				r.t.Errorf("the state of client %d has changed", i)
			default:
			}
		}
	}
}

func TestGuestsLeaveWhenWatchesCrowdTheServer(t *testing.T) {
	inRegions(t, func(c *server.Config) { c.WatchesMax = 90 }, func(t *testing.T, r regions) {
		guests, bystander := r.movers(6), r.local()
		all := append(slices.Clone(guests), bystander)
		defer r.undisturbed(all...)()
		time.Sleep(30 * time.Second)
		r.want(guests, 6, 0, 0)

		// Each server's share is exactly its limit, and all watches are added at once.
		var adding sync.WaitGroup
		watches := make([]*client.PersistentWatch, 270)
		for i := range watches {
			adding.Go(func() {
				var err error
				if watches[i], err = all[min(i/30, len(guests))].AddWatch(t.Context(), "/a"); err != nil {
					t.Errorf("watch %d: %v", i, err)
				}
			})
		}
		adding.Wait()
		if _, _, err := bystander.Create(t.Context(), "/a", nil); err != nil || t.Failed() {
			t.Fatal(err)
		}
		for i, w := range watches {
			if e := <-w.C(); e.Type != client.EventCreated {
				t.Fatalf("watch %d: %v, %v", i, e, w.Err())
			}
		}
		time.Sleep(time.Second)
		r.want(guests, 0, 3, 3)
	})
}

func TestGuestsUseOnlySpareConnections(t *testing.T) {
	slow.Skip(t)
	inRegions(t, func(c *server.Config) { c.ConnectionsMax = 24 }, func(t *testing.T, r regions) {
		guests := r.movers(12)
		defer r.undisturbed(guests...)()
		time.Sleep(time.Minute)
		moved := slices.DeleteFunc(slices.Clone(guests), func(c *client.Client) bool { return c.Session().Server != 1 })
		if len(moved) == 0 || len(moved) > 6 {
			t.Fatalf("%d clients have moved, want up to a quarter of the limit", len(moved))
		}
		for range 24 {
			r.local()
			time.Sleep(50 * time.Millisecond)
		}
		r.want(guests, 0, 6, 6)
	})
}

func TestGuestLeavesWhenItsWatchesCrowdTheMemory(t *testing.T) {
	slow.Skip(t)
	limit := func(c *server.Config) { c.MemoryLimit, c.ReadHeap = 64<<20, func() (h overload.Heap) { return h } }
	inRegions(t, limit, func(t *testing.T, r regions) {
		guests := r.movers(1)
		defer r.undisturbed(guests...)()
		time.Sleep(30 * time.Second)
		r.want(guests, 1, 0, 0)
		for i := range 520 { // 16 MB
			if _, err := guests[0].AddWatch(t.Context(), fmt.Sprintf("/%031000d", i)); err != nil {
				t.Fatal(err)
			}
		}
		r.want(guests, 0, 1, 0)
	})
}

func TestGuestWithoutHomeStaysOnCrowdedServer(t *testing.T) {
	inRegions(t, func(c *server.Config) { c.WatchesMax = 6 }, func(t *testing.T, r regions) {
		guests := r.movers(1)
		alive := guests[0].SessionContext()
		time.Sleep(30 * time.Second)
		r.want(guests, 1, 0, 0)
		r.RefuseClients(1)
		for range 6 {
			if _, err := guests[0].AddWatch(t.Context(), "/a"); err != nil {
				t.Fatal(err)
			}
		}
		defer r.undisturbed(guests...)()
		time.Sleep(5 * time.Second)
		r.want(guests, 1, 0, 0)
		if alive.Err() != nil {
			t.Error("the session has lapsed")
		}
	})
}

// narrowLink reads 100 KB per second.
type narrowLink struct{ net.Conn }

func (l narrowLink) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p[:min(len(p), 4<<10)])
	time.Sleep(time.Duration(n) * time.Second / 100_000)
	return n, err
}

func TestGuestReceivesItsBacklogBeforeItLeaves(t *testing.T) {
	slow.Skip(t)
	limits := func(c *server.Config) { c.WatchesMax, c.HistorySize = 6, 1<<20 }
	inRegions(t, limits, func(t *testing.T, r regions) {
		r.RefuseClients(0)
		slow := r.Client(t, func(c *client.Config) {
			c.Servers = r.Addrs()[:2]
			c.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := r.DialContext(ctx, network, addr)
				return narrowLink{conn}, err
			}
		})
		r.AdmitClients(0)
		time.Sleep(30 * time.Second)
		r.want([]*client.Client{slow}, 1, 0, 0)
		w, err := slow.AddWatch(t.Context(), "/", client.Recursive())
		if err != nil {
			t.Fatal(err)
		}
		const events = 1000
		writer := r.local()
		for i := range events {
			if _, _, err := writer.Create(t.Context(), fmt.Sprintf("/%04000d", i), nil); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 3 {
			if _, err := writer.AddWatch(t.Context(), fmt.Sprint("/crowd", i)); err != nil {
				t.Fatal(err)
			}
		}
		for i := range events {
			if e := <-w.C(); e.Type != client.EventCreated {
				t.Fatalf("event %d is %v, %v", i, e.Type, w.Err())
			}
		}
		time.Sleep(5 * time.Second)
		r.want([]*client.Client{slow}, 0, 1, 0)
	})
}
