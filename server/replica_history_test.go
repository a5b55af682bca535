package server

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// overwrite fills the history with old values of one node.
func overwrite(t *testing.T, s *Server, writes, valueBytes int) {
	t.Helper()
	p := open(t, s)
	p.ask(create("/a"))
	p.want("1 OK")
	for i := range writes {
		p.ask(wire.Request{Kind: wire.Set, Ops: []znode.Op{{Kind: znode.OpSet, Path: "/a", Data: make([]byte, valueBytes)}}})
		p.want(fmt.Sprint(i+2, " OK"))
	}
}

func withLargeDisk(c *Config) {
	c.freeDisk = func(string) (uint64, error) { return 1 << 40, nil }
}

// startWithLongHistory starts a server whose history fills two long blocks.
func startWithLongHistory(t *testing.T, valueBytes int) *Server {
	t.Helper()
	s, _ := startSlowLog(t, 0, withLargeDisk)
	overwrite(t, s, 2*historyLongBlockBytes/valueBytes, valueBytes)
	return s
}

func capture(t *testing.T, s *Server) *snapshot {
	t.Helper()
	captured, err := s.replica.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	return captured.(*snapshot)
}

func countsReplayTime(s *Server) bool {
	synctest.Wait()
	s.replica.update(func() { s.replica.stepTime = time.Second })
	return s.logConfig(nil).ReplayTime() > 0
}

func TestSnapshotOfSmallTreeKeepsOnlyRecentHistory(t *testing.T) {
	const valueBytes = 256 << 10
	const recent = savedHistoryExtraBytes / valueBytes
	bubble.Test(t, func(t *testing.T) {
		s, _ := startSlowLog(t, 0, withLargeDisk)
		overwrite(t, s, 3*recent, valueBytes)
		var file bytes.Buffer
		n := capture(t, s)
		if err := n.WriteTo(&file, nil); err != nil {
			t.Fatal(err)
		}
		n.Close()
		if limit := savedHistoryExtraBytes + 4*valueBytes; file.Len() > limit {
			t.Errorf("the snapshot has %d bytes, want at most %d", file.Len(), limit)
		}
		if err := s.replica.Recover(&file); err != nil {
			t.Fatal(err)
		}
		s.replica.read(func(st *store) {
			if !st.history.Covers("/a", st.Zxid()-recent) {
				t.Errorf("the loaded history begins at %v of %v", st.history.Floor(), st.Zxid())
			}
		})
	})
}

func TestSnapshotIncludesHistoryOnlyWithDiskToSpare(t *testing.T) {
	const watermark, valueBytes, writes = 512 << 20, 1 << 20, 8
	for spare, want := range map[uint64]bool{logGrowthBytes + 3*valueBytes: false, 2 * logGrowthBytes: true} {
		t.Run(fmt.Sprint(spare>>20, " MiB"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, _ := startSlowLog(t, 0, func(c *Config) {
					c.DiskWatermark, c.freeDisk = watermark, func(string) (uint64, error) { return watermark + spare, nil }
				})
				overwrite(t, s, writes, valueBytes)
				if size := s.replica.snapshotBytes(); (size > 2*valueBytes) != want {
					t.Errorf("a snapshot would have %d bytes; want the history: %t", size, want)
				}
				if counts := countsReplayTime(s); counts != want {
					t.Errorf("replay time counts: %t, want %t", counts, want)
				}
			})
		})
	}
}

func TestIdleServerEndsHistoryExtension(t *testing.T) {
	const size = 1 << 20
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		tree := znode.NewTree()
		_, _, _ = tree.Apply(znode.Txn{Zxid: 1}, []znode.Op{{Kind: znode.OpCreate, Path: "/a", Data: make([]byte, size)}}, nil, nil)
		_, deletion, err := tree.Apply(znode.Txn{Zxid: 2}, []znode.Op{{Kind: znode.OpDelete, Path: "/a"}}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		r := s.replica
		r.update(func() {
			r.st.history.Resize(size)
			r.st.history.AppendWatched(r.st.Zxid(), deletion, int64(r.now()))
		})
		fits := func() (ok bool) {
			r.read(func(st *store) { ok = st.history.Bytes() <= size })
			return ok
		}
		if fits() {
			t.Fatal("the history was not extended")
		}
		testkit.Eventually(t, "the history has shrunk", fits)
	})
}

func TestHistoryBlockGrowsAfterLongLockWait(t *testing.T) {
	const valueBytes = 64 << 10
	bubble.Test(t, func(t *testing.T) {
		s := startWithLongHistory(t, valueBytes)
		for wait, want := range map[time.Duration]int{0: historyBlockBytes, time.Second: historyLongBlockBytes} {
			n := capture(t, s)
			n.Lock()
			n.lockedAfter(wait)
			block, more := n.appendHistoryBlock(nil)
			n.Unlock()
			n.Close()
			if !more || len(block) < want || len(block) > want+historyBlockBytes+2*valueBytes {
				t.Errorf("after waiting %v: a block of %d bytes, more %t; want about %d, and more", wait, len(block), more, want)
			}
		}
	})
}

func TestLongHistoryBlocksLoad(t *testing.T) {
	const valueBytes = 64 << 10
	bubble.Test(t, func(t *testing.T) {
		s := startWithLongHistory(t, valueBytes)
		values := func(wait time.Duration) (all []byte) {
			n := capture(t, s)
			defer n.Close()
			n.Lock()
			defer n.Unlock()
			n.lockedAfter(wait)
			st := s.replica.st
			loader := watch.NewLoader(st.Tree(), st.Zxid(), st.history.MaxBytes(), int64(s.replica.now()))
			for more := true; more; {
				var block []byte
				block, more = n.appendHistoryBlock(nil)
				if needed, err := loader.Add(block); err != nil || needed != more {
					t.Fatalf("after waiting %v: Add = %t, %v; want %t", wait, needed, err, more)
				}
				all = append(all, block...)
			}
			return all
		}
		if !bytes.Equal(values(time.Second), values(0)) {
			t.Error("long blocks contain another history than short ones")
		}
	})
}

func TestSnapshotHoldFollowsLockWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for wait, want := range map[time.Duration]time.Duration{
			0:                    0,
			8 * time.Millisecond: time.Millisecond,
			time.Minute:          snapshotHoldMax,
		} {
			var n snapshot
			n.lockedAfter(wait)
			if hold := time.Until(n.holdEnd); hold != want || n.MayHold() != (want > 0) {
				t.Errorf("after waiting %v: hold %v, MayHold %t; want %v", wait, hold, n.MayHold(), want)
			}
			if n.LockWait() != wait {
				t.Errorf("LockWait = %v, want %v", n.LockWait(), wait)
			}
		}
	})
}
