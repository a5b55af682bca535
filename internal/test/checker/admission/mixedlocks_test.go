package admission

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

// A library is the lock recipe of a ZooKeeper library. A contender's name contains one of its
// markers, and the contender waits for the earlier names with a marker that it conflicts with.
type library struct {
	name              recipes.Library
	exclusive, shared string // shared is empty if the library has no readers
}

var libraries = []library{
	{recipes.Kazoo, "__lock__", "__rlock__"}, {recipes.CuratorRW, "__WRIT__", "__READ__"},
	{recipes.Curator, "lock-", ""}, {recipes.CuratorLatch, "latch-", ""},
}

// A contender holds or awaits a lock.
type contender struct {
	shared bool
	node   string // the path of a library's contender; empty for a native one

	visible, delays bool // to the library; has a lock-delay
	cancel          context.CancelFunc
	returned        chan struct{} // closed once hold and err are set
	hold            *recipes.Hold
	err             error
}

func (c *contender) String() string {
	return fmt.Sprintf("{%q shared=%t visible=%t delays=%t}", c.node, c.shared, c.visible, c.delays)
}

func (c *contender) conflicts(other *contender) bool {
	return c != other && !(c.shared && other.shared)
}

// mixedLock is a lock that native clients share with one library, and the model of its queue.
type mixedLock struct {
	run
	library
	path      string
	native    *client.Client
	zooKeeper *juteclient.Client
	queue     []*contender
}

// TestMixedLocksMatchModel checks "Sharing locks" in docs/zookeeper.md. The native contenders are
// the shipped recipes, and the libraries' contenders use the ZooKeeper port.
func TestMixedLocksMatchModel(t *testing.T) {
	overSeeds(t, 3, func(r run) {
		synctest.Test(r.T, func(t *testing.T) {
			r.T = t
			mixLocks(r)
		})
	}, "library rejected", "library rejected for a lock-delay", "library waits for a native holder",
		"native contender waits for the library", "readers of both kinds hold", "restart with a mixed queue")
}

func mixLocks(r run) {
	const steps = 240
	cluster := servertest.StartVirtual(r.T, 1, func(c *server.Config) { c.HoldLevel, c.ZooKeeperAddr = true, "127.0.0.1:0" })
	native := cluster.Client(r.T, func(c *client.Config) { c.SessionTimeout = time.Minute })
	zooKeeper := &juteclient.Client{Timeout: time.Minute, Dial: cluster.DialContext}
	connect := func() {
		_, err := zooKeeper.Connect(cluster.Server(0).ZooKeeperAddr())
		r.must(err)
	}
	connect()
	defer zooKeeper.Cut()
	var locks []*mixedLock
	for _, library := range libraries {
		l := &mixedLock{run: r, library: library, path: "/" + string(library.name), native: native, zooKeeper: zooKeeper}
		_, _, err := native.Create(r.Context(), l.path, nil)
		r.must(err)
		locks = append(locks, l)
	}
	restartAt := r.IntN(steps)
	for step := range steps {
		l := r.oneOf(locks...)
		if step == steps/2 {
			r.must(cluster.Server(0).RaiseLevel(r.Context(), uint64(feature.Newest)))
		}
		if step >= restartAt && l.isMixed() {
			r.situations["restart with a mixed queue"]++
			restartAt = steps
			cluster.Stop(0)
			r.must(zooKeeper.Cut())
			cluster.Run(0)
			cluster.WaitReady(0)
			connect()
			r.must(native.Ping(r.Context()))
		}
		if r.IntN(4) < len(l.queue) {
			l.leave(r.IntN(len(l.queue)))
		} else {
			r.oneOf(l.joinNative, l.joinLibrary)()
		}
		time.Sleep(100 * time.Millisecond) // virtual time passes only once all contenders are blocked
		l.checkHolders()
	}
	for _, l := range locks {
		for len(l.queue) > 0 {
			l.leave(len(l.queue) - 1)
		}
	}
}

func isNative(c *contender) bool  { return c.node == "" }
func isLibrary(c *contender) bool { return c.node != "" }

func (l *mixedLock) isMixed() bool {
	return slices.ContainsFunc(l.queue, isNative) && slices.ContainsFunc(l.queue, isLibrary)
}

// joinNative adds a contender with the right compatibility mode, with a wrong one, or with none.
func (l *mixedLock) joinNative() {
	mode := l.oneOf(l.name, l.name, "", l.oneOf(libraries...).name)
	ctx, cancel := context.WithCancel(l.Context())
	c := &contender{visible: mode == l.name, cancel: cancel, returned: make(chan struct{})}
	var options []recipes.LockOption
	if mode != "" {
		options = append(options, recipes.CompatibleWith(mode))
	}
	var acquire func(context.Context) (*recipes.Hold, error)
	switch n := l.IntN(5); {
	case len(l.queue) == 0 && l.IntN(2) == 0:
		c.visible, c.delays = l.name == recipes.Curator, true
		acquire = recipes.NewLock(l.native, l.path, recipes.LockDelay(time.Second)).Acquire
	case n < 2:
		c.shared = true
		acquire = recipes.NewRWLock(l.native, l.path, options...).Read
	case n < 3:
		acquire = func(ctx context.Context) (*recipes.Hold, error) {
			leadership, err := recipes.NewElection(l.native, l.path).CompatibleWith(mode).Campaign(ctx, nil)
			if err != nil {
				return nil, err
			}
			return leadership.Hold, nil
		}
	default:
		c.visible = c.visible || l.name == recipes.Curator
		acquire = recipes.NewLock(l.native, l.path, options...).Acquire
	}
	go func() {
		defer close(c.returned)
		c.hold, c.err = acquire(ctx)
	}()
	l.queue = append(l.queue, c)
}

func (l *mixedLock) do(request jute.Request) *juteclient.Reply {
	reply, err := l.zooKeeper.Do(request)
	l.must(err)
	return reply
}

// joinLibrary checks that a library's contender is rejected exactly if it would overlook a native
// contender or a lock-delay.
func (l *mixedLock) joinLibrary() {
	c, marker := &contender{shared: l.shared != "" && l.IntN(2) == 0}, l.exclusive
	if c.shared {
		marker = l.shared
	}
	overlooks := slices.ContainsFunc(l.queue, func(other *contender) bool { return isNative(other) && !other.visible && c.conflicts(other) })
	delayed := slices.ContainsFunc(l.queue, func(other *contender) bool { return other.delays })
	want := jute.CodeOK
	if overlooks || delayed {
		want = jute.CodeBadArguments
	}
	prefix := fmt.Sprintf("%s/%x-%s", l.path, l.Uint32(), marker)
	reply := l.do(jute.Request{Op: jute.OpCreate, Path: prefix, Mode: znode.ModeEphemeralSequential, ACL: []jute.ACL{jute.OpenACL}})
	if reply.Code != want {
		l.Fatalf("creating %s behind %v: got %v, want %v", prefix, l.queue, reply.Code, want)
	}
	l.countIf(overlooks, "library rejected")
	l.countIf(delayed && !overlooks, "library rejected for a lock-delay")
	if reply.Code == jute.CodeOK {
		c.node = strings.Clone(reply.Path)
		l.queue = append(l.queue, c)
	}
}

func (l *mixedLock) leave(i int) {
	c := l.queue[i]
	l.queue = slices.Delete(l.queue, i, i+1)
	if isLibrary(c) {
		if code := l.do(jute.Request{Op: jute.OpDelete, Path: c.node, Version: -1}).Code; code != jute.CodeOK {
			l.Fatalf("deleting %s: %v", c.node, code)
		}
		return
	}
	c.cancel()
	<-c.returned
	if c.err == nil {
		l.must(c.hold.Release(l.Context()))
	} else if !errors.Is(c.err, context.Canceled) {
		l.Fatal(c.err)
	}
}

// holds reports whether c itself concludes that it holds the lock, whose children are names.
func (l *mixedLock) holds(c *contender, names []string) bool {
	if isLibrary(c) {
		sequence := func(name string) string { return name[len(name)-10:] }
		return !slices.ContainsFunc(names, func(name string) bool {
			conflicts := strings.Contains(name, l.exclusive) || l.shared != "" && !c.shared && strings.Contains(name, l.shared)
			return conflicts && sequence(name) < sequence(c.node)
		})
	}
	select {
	case <-c.returned:
		l.must(c.err)
		return true
	default:
		return false
	}
}

// checkHolders checks that exactly the contenders without an earlier conflicting one hold the lock.
func (l *mixedLock) checkHolders() {
	names := l.do(jute.Request{Op: jute.OpGetChildren, Path: l.path}).Names
	for i, c := range l.queue {
		want := !slices.ContainsFunc(l.queue[:i], c.conflicts)
		if got := l.holds(c, names); got != want {
			l.Fatalf("%s: contender %d of %v holds the lock: %t, want %t; children %q", l.path, i, l.queue, got, want, names)
		}
		if isNative(c) != isNative(l.queue[0]) {
			l.countIf(want, "readers of both kinds hold")
			l.countIf(!want && isLibrary(c), "library waits for a native holder")
			l.countIf(!want && isNative(c), "native contender waits for the library")
		}
	}
}
