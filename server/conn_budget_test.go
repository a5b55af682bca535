package server

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestWatchersShareEvents(t *testing.T) {
	const watchers = 20
	value := strings.Repeat("v", 200<<10)
	var creates []znode.Op
	for i := range znode.MaxOps {
		creates = append(creates, znode.Op{Kind: znode.OpCreate, Path: fmt.Sprintf("/n%d", i), Data: []byte(value[:200])})
	}
	for name, write := range map[string]wire.Request{"large value": setTo("/", value), "many changes": {Kind: wire.Multi, Ops: creates}} {
		bubble.Run(t, name, func(t *testing.T) {
			s := startOne(t)
			var all []*peer
			for range watchers {
				all = append(all, open(t, s))
				all[len(all)-1].done(watchNow(1, wire.Recursive, "/", wire.WithData))
			}
			open(t, s).done(write)
			for _, p := range all {
				for _, op := range write.Ops {
					if e := p.frame().Event; e.Path != op.Path || !bytes.Equal(e.Data, op.Data) {
						t.Fatalf("got %s with %d bytes, want %s", e.Path, len(e.Data), op.Path)
					}
				}
			}
			oneTurn := min(len(write.Ops), turnEvents) * len(write.Ops[0].Data)
			if peak := int(s.budget.TakePeak() - s.budget.Held(budget.Resident)); peak < oneTurn || peak > watchers*len(value)/3 {
				t.Errorf("%d watchers of %d bytes took %d bytes", watchers, len(value), peak)
			}
		})
	}
}

func TestBudgetEvictsOnlyClientsThatStopReading(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		prompt := openBig(t, s)
		list := wire.Request{Kind: wire.List, Path: "/big", WithData: true, Level: wire.Session}
		var deaf []*conn
		for range 30 {
			p := open(t, s)
			deaf = append(deaf, s.conns.bound(p.welcome.SessionID))
			p.pipeline(0, slices.Repeat([]wire.Request{list}, 6)...)
		}
		testkit.Eventually(t, "clients are evicted", func() bool {
			prompt.done(set("/"))
			if f := prompt.done(list); len(f.Result) < znode.MaxDataBytes {
				t.Fatalf("a list of %d bytes", len(f.Result))
			}
			return slices.ContainsFunc(deaf, func(c *conn) bool { return c.done.Load() })
		})
		if peak := uint64(s.budget.TakePeak()); peak > s.limits.Load().MemoryLimit/3*2 {
			t.Errorf("clients held %d MiB", peak>>20)
		}
	})
}

func TestZooKeeperReadersShareAValue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		c, value := openJute(t, s), bytes.Repeat([]byte("0123456789"), 10_000)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/large", Data: value, ACL: openToAll}, jute.CodeOK)
		reads := slices.Repeat([]jute.Request{{Op: jute.OpGetData, Path: "/large"}}, 8)
		for i := range reads {
			if err := c.Send(&reads[i]); err != nil {
				t.Fatal(err)
			}
		}
		for i := range reads {
			if r, err := c.Receive(&reads[i]); err != nil || !bytes.Equal(r.Data, value) || int(r.Stat.DataLength) != len(value) {
				t.Fatalf("read %d differs: %v", i, err)
			}
		}
		if peak := int(s.budget.TakePeak() - s.budget.Held(budget.Resident)); peak >= len(value) {
			t.Errorf("reading %d bytes took %d", len(value), peak)
		}
	})
}

// Waiting responses are admitted together, so low estimates would flood their account.
func TestListEstimateCoversLongNames(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const children, nameBytes = 20, 300
		s := startZooKeeper(t)
		c := openJute(t, s)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/d", ACL: openToAll}, jute.CodeOK)
		for i := range children {
			do(t, c, jute.Request{Op: jute.OpCreate, Path: fmt.Sprintf("/d/%0*d", nameBytes, i), ACL: openToAll}, jute.CodeOK)
		}
		s.replica.read(func(st *store) {
			if bytes := childNameBytes(st.Tree(), "/d"); bytes < nameBytes {
				t.Errorf("a name of %d bytes is estimated at %d", nameBytes, bytes)
			}
		})
	})
}

func TestReplacedValueIsChargedToItsReader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		writer, reader, value := open(t, s), open(t, s), strings.Repeat("v", 1_000_000)
		writer.done(setTo("/", value))
		reader.pipeline(0, slices.Repeat([]wire.Request{get("/", wire.Session, false)}, 20)...) // more than the socket holds
		time.Sleep(time.Second)                                                                 // virtual
		before := s.budget.Held(budget.Output)
		writer.done(set("/"))
		if after := s.budget.Held(budget.Output); before >= int64(len(value)) || after < int64(len(value)) {
			t.Errorf("the reader held %d bytes before the write, and %d after it", before, after)
		}
	})
}
