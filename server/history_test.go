package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/bubble"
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

func TestSnapshotIncludesHistoryOnlyWithDiskToSpare(t *testing.T) {
	const watermark, valueBytes, writes = 512 << 20, 1 << 20, 8
	for spare, want := range map[uint64]bool{logGrowthBytes + 3*valueBytes: false, 2 * logGrowthBytes: true} {
		t.Run(fmt.Sprint(spare>>20, " MiB"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, _ := startSlowLog(t, 0, func(c *Config) {
					c.DiskWatermark, c.freeDisk = watermark, func(string) (uint64, error) { return watermark + spare, nil }
				})
				overwrite(t, s, writes, valueBytes)
				if bytes := s.replica.snapshotBytes(); (bytes > 2*valueBytes) != want {
					t.Errorf("a snapshot would have %d bytes; want the history: %t", bytes, want)
				}
			})
		})
	}
}

func TestHistoryBlockGrowsAfterLongLockWait(t *testing.T) {
	const valueBytes = 64 << 10
	bubble.Test(t, func(t *testing.T) {
		s, _ := startSlowLog(t, 0, func(c *Config) {
			c.freeDisk = func(string) (uint64, error) { return 1 << 40, nil }
		})
		overwrite(t, s, 2*historyLongBlockBytes/valueBytes, valueBytes)
		for wait, want := range map[time.Duration]int{0: historyBlockBytes, time.Second: historyLongBlockBytes} {
			captured, err := s.replica.Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			n := captured.(*snapshot)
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
