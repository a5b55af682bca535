package server

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestSnapshotIncludesHistoryOnlyWithDiskToSpare(t *testing.T) {
	const watermark, valueBytes, writes = 512 << 20, 1 << 20, 8
	for spare, want := range map[uint64]bool{logGrowthBytes + 3*valueBytes: false, 2 * logGrowthBytes: true} {
		t.Run(fmt.Sprint(spare>>20, " MiB"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, _ := startSlowLog(t, 0, func(c *Config) {
					c.DiskWatermark, c.freeDisk = watermark, func(string) (uint64, error) { return watermark + spare, nil }
				})
				p := open(t, s)
				p.ask(create("/a"))
				for range writes {
					p.ask(wire.Request{Kind: wire.Set, Ops: []znode.Op{{Kind: znode.OpSet, Path: "/a", Data: make([]byte, valueBytes)}}})
				}
				if bytes := s.replica.snapshotBytes(); (bytes > 2*valueBytes) != want {
					t.Errorf("a snapshot would have %d bytes; want the history: %t", bytes, want)
				}
			})
		})
	}
}
