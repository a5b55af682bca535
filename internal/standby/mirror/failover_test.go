package mirror

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

// The standby's old nodes come last in path order, and fill the quota that the new ones need.
func TestMirrorFitsWithinQuotaOfSource(t *testing.T) {
	testkit.SkipSlow(t)
	const nodes, size = 8, 400 << 10
	superUser := filepath.Join(t.TempDir(), "super-user")
	must(t, os.WriteFile(superUser, []byte("root:secret"), 0o600))
	fill := func(t *testing.T, c *client.Client, parent string, size int) {
		for i := range nodes {
			path := create(t, c, fmt.Sprint(root, parent, "/", i), client.Parents(), client.IfAbsent())
			_, err := c.Set(t.Context(), path, make([]byte, size))
			must(t, err)
		}
	}
	move := func(t *testing.T, c *client.Client) {
		_, _, err := c.MoveTree(t.Context(), root+"/z", root+"/a")
		must(t, err)
	}
	for name, change := range map[string]func(*testing.T, *client.Client, *Mirror){
		"move": func(t *testing.T, from *client.Client, _ *Mirror) { move(t, from) },
		"overdrawn source": func(t *testing.T, from *client.Client, _ *Mirror) {
			_, _, err := from.Create(t.Context(), root+"/lease", []byte("holder"), client.TTL(time.Hour))
			must(t, err)
			move(t, from)
		},
		"move and back": func(t *testing.T, from *client.Client, _ *Mirror) {
			move(t, from)
			_, _, err := from.MoveTree(t.Context(), root+"/a", root+"/z")
			must(t, err)
			fill(t, from, "/a", 0)
		},
		"reset": func(t *testing.T, from *client.Client, m *Mirror) {
			move(t, from)
			must(t, m.Reset(t.Context()))
		},
		"emptied values": func(t *testing.T, from *client.Client, m *Mirror) {
			fill(t, from, "/z", 0)
			fill(t, from, "/a", size)
			must(t, m.Reset(t.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				limited := func() (*client.Client, Side) {
					cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = superUser })
					c := cluster.Client(t, func(c *client.Config) { c.User, c.Password, c.InsecureLogin = "root", client.NewSecret("secret"), true })
					create(t, c, root)
					must(t, admin.ChangeQuota(t.Context(), c, root, func(q *access.Quota) { q.Bytes.Hard = nodes * size }))
					return c, sideOf(configOf(cluster))
				}
				from, source := limited()
				to, target := limited()
				fill(t, from, "/z", size)
				r := start(t, source, target)
				r.await(t, "following")
				must(t, r.stop())
				change(t, from, &Mirror{Source: source, Target: target, Timeout: time.Minute})
				start(t, source, target)
				awaitNode(t, to, fmt.Sprint(root, "/a/", nodes-1), true)
				testkit.Eventually(t, "the standby follows", func() bool {
					_, state := stateOf(t, to)
					return state == standby.Following
				})
			})
		})
	}
}

func TestMirrorFitsWithinMemoryOfSource(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		const size = 256 << 10
		// A server's heap is its data and a fixed overhead, which no two servers have in common.
		limited := func(overhead *atomic.Uint64) *servertest.Cluster {
			var cluster atomic.Pointer[servertest.Cluster]
			var collections atomic.Uint64
			cluster.Store(servertest.StartVirtual(t, 1, func(c *server.Config) {
				c.MemoryLimit = overload.MemoryLimitMin
				c.ReadHeap = func() overload.Heap {
					heap := overload.Heap{Collections: collections.Add(1), Live: overhead.Load()}
					if c := cluster.Load(); c != nil && heap.Live > 0 {
						heap.Live += uint64(c.Server(0).Status().DataBytes)
					}
					return heap
				}
			}))
			t.Cleanup(func() { overhead.Store(0) }) // before the server stops
			return cluster.Load()
		}
		var ofSource, ofTarget atomic.Uint64
		source, target := limited(&ofSource), limited(&ofTarget)
		ofSource.Store(36 << 20)
		ofTarget.Store(38 << 20)
		from, to := source.Client(t), target.Client(t)
		create(t, from, root+"/z", client.Parents())
		start(t, sideOf(configOf(source)), sideOf(configOf(target))).await(t, "following")
		var last string
		for !source.Server(0).Status().LowMemory {
			path, _, err := from.Create(t.Context(), root+"/z/", make([]byte, size), client.Sequential())
			if !errors.Is(err, client.ErrNoSpace) {
				must(t, err)
				last = path
			}
			time.Sleep(time.Second) // virtual; both servers measure their memory
		}
		awaitNode(t, to, last, true)

		// The old and the new nodes do not fit at once.
		_, _, err := from.MoveTree(t.Context(), root+"/z", root+"/a")
		must(t, err)
		awaitNode(t, to, strings.Replace(last, "/z/", "/a/", 1), true)
		testkit.Eventually(t, "the standby follows", func() bool {
			_, state := stateOf(t, to)
			return state == standby.Following && !target.Server(0).Status().LowMemory
		})

		wantFull := func(when string, want bool) {
			testkit.Eventually(t, fmt.Sprintf("%s, full is %t", when, want), func() bool { return target.Server(0).Status().LowMemory == want })
		}
		ofTarget.Store(42 << 20)
		wantFull("beyond three quarters of the limit", true)
		ofTarget.Store(38 << 20)
		wantFull("back at the source's size", false)
		_, err = Promote(t.Context(), to, root, 0, false, time.Minute)
		must(t, err)
		wantFull("after the promotion", true)
	})
}

func TestForgottenMirrorNeedsReset(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		r := p.start(t)
		r.await(t, "following")
		_, err := Promote(t.Context(), p.to, root, 0, false, time.Minute)
		must(t, err)
		must(t, plumbing.Mirror(t.Context(), p.to, wire.MirrorCommand{Action: wire.MirrorForget, Path: root}))
		must(t, r.wait())
		if err := p.start(t).wait(); !errors.Is(err, ErrPromoted) {
			t.Fatalf("restarted mirror: %v", err)
		}
		create(t, p.to, root+"/writable")
		m := &Mirror{Source: sideOf(configOf(p.source)), Target: sideOf(configOf(p.target)), Timeout: time.Minute}
		must(t, m.Reset(t.Context()))
		p.start(t).await(t, "following")
	})
}

// Clients may move to the standby before its promotion, and live watches on other subtrees continue.
// One that resumes there may bring a position of the source.
func TestPromotionInterruptsOnlyWatchesOfItsSubtree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.start(t).await(t, "following")
		watch := func(path string, since client.Zxid) <-chan client.Event {
			w, err := p.to.AddWatch(t.Context(), path, client.Recursive(), client.Since(since))
			must(t, err)
			t.Cleanup(func() { w.Close() })
			return w.C()
		}
		want := func(what string, events <-chan client.Event, want client.EventType) {
			if e := <-events; e.Type != want {
				t.Errorf("%s: got %+v, want %v", what, e, want)
			}
		}
		want("position of the source", watch(root, p.from.LastZxid()), client.EventGap)
		var once *client.Watch
		_, err := p.to.Get(t.Context(), root, client.WithWatch(&once))
		must(t, err)
		before := p.to.LastZxid()
		inside, above, beside := watch(root+"/absent", before), watch("/", before), watch("/other", before)
		_, err = Promote(t.Context(), p.to, root, 0, false, time.Minute)
		must(t, err)
		create(t, p.to, "/other")
		want("one-shot", once.C(), client.EventDataChanged)
		want("inside", inside, client.EventGap)
		want("above", above, client.EventGap)
		want("beside", beside, client.EventCreated)
		want("resumed inside", watch(root, before), client.EventGap)
		want("resumed beside", watch("/other", before), client.EventGap)
		_, err = p.to.ListPage(t.Context(), "/other", "", 1, client.AsOf(before))
		if !errors.Is(err, client.ErrNoNode) {
			t.Errorf("the history beside the subtree is lost: %v", err)
		}
	})
}
