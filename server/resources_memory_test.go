package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// withSmallMemory sets the lowest memory limit, and ignores the heap of the test process.
func withSmallMemory(c *Config) {
	c.MemoryLimit, c.ReadHeap = overload.MemoryLimitMin, func() overload.Heap { return overload.Heap{} }
}

func TestMemoryLimitBoundsHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		p := open(t, s)
		for range 12 {
			p.done(setTo("/", strings.Repeat("x", znode.MaxDataBytes)))
		}
		s.replica.mu.RLock()
		defer s.replica.mu.RUnlock()
		if n := s.replica.st.history.Bytes(); n == 0 || n > overload.MemoryLimitMin/historyShareMax {
			t.Errorf("the history holds %d bytes", n)
		}
	})
}

func TestMemoryLimitFreesTreeBeforeSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		p := open(t, s)
		for i := range 5 {
			p.done(create(fmt.Sprint("/", i), make([]byte, znode.MaxDataBytes)...))
		}
		s.replica.freeTree()
		p.want("goodbye NoQuorum", "closed")
		if n := s.Status().Znodes; n != 0 {
			t.Errorf("%d nodes are still in memory", n)
		}
	})
}

func TestFullObserverStopsOnlyItsOwnWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, func(c *Config) { c.freeDisk = func(string) (uint64, error) { return 1, nil } })
		if err := s.setObserves(t.Context(), 1, true); err != nil {
			t.Fatal(err)
		}
		p := open(t, s)
		testkit.Eventually(t, "the cluster accepts writes", func() bool {
			s.replica.mu.RLock()
			defer s.replica.mu.RUnlock()
			return !s.replica.st.Sessions().LowDisk()
		})
		p.ask(create("/a"))
		p.want("1 NoSpace /a")
		p.done(wire.Request{Kind: wire.Create, Ops: []znode.Op{{Kind: znode.OpCreate, Path: "/lock", Mode: znode.ModeEphemeral}}})
	})
}

func TestSessionsCannotBreakMemoryLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory, func(c *Config) {
			c.ReadHeap = func() overload.Heap { return overload.Heap{Collections: 1, Live: overload.MemoryLimitMin} }
		})
		open(t, s) // the repair of a full cluster needs a session
		large := access.Identity{IDs: []access.ID{{Scheme: access.SASL, Name: strings.Repeat("x", 64<<10)}}}
		var b state.Batch
		for range overload.MemoryLimitMin / sessionsShare / (64 << 10) {
			b.Open(s.attacher.opens.Add(1), session.Secret{1}, sessionMS, "", &large)
		}
		if err := s.submit(t.Context(), &b); err != nil {
			t.Fatal(err)
		}
		w := connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1})
		if w.Code != wire.CodeTooMany || !strings.Contains(w.Detail, "--memory-limit") {
			t.Errorf("another session: %v %s", w.Code, w.Detail)
		}
	})
}
