package contract

import (
	"sync/atomic"
	"testing"

	"github.com/coxswain-io/coxswain/client"
)

func TestReadSeesAcknowledgedWrite(t *testing.T) {
	eachPair(t, func(s *scenario, writer, reader Client) {
		stat, err := writer.Set(s.ctx, s.node, "first", Guard{Version: new(int64(0))})
		s.ok("write", err)
		node, err := reader.Get(s.ctx, s.node)
		s.ok("read", err)
		if string(node.Data) != "first" || !sameStat(node.Stat, stat) {
			s.Fatalf("read %q with %+v, want the write with %+v", node.Data, node.Stat, stat)
		}
		_, err = reader.Set(s.ctx, s.node, "second", Guard{Version: new(int64(0))})
		s.want("write with an old version", err, ErrRejected)
	})
}

func TestWriteWithLostResponseAppliesOnce(t *testing.T) {
	eachProtocol(t, testUsers(), func(s *scenario, p Protocol) {
		var dropped atomic.Bool
		options := s.options(0)
		options.Endpoints = s.relay(options.Endpoints[0], func() bool {
			node, err := s.operator.Get(s.ctx, s.node)
			return err != nil || node.Stat.Version == 0 || dropped.Swap(true)
		})
		c := s.dial(p, options)
		// A ZooKeeper or etcd client reports the connection loss, and reads to learn the outcome.
		if _, err := c.Set(s.ctx, s.node, "once", Guard{}); p.Name != ZooKeeper.Name && p.Name != SASL.Name && p.Name != Etcd.Name {
			s.ok("write", err)
		}
		node, err := c.Get(s.ctx, s.node)
		s.ok("read", err)
		if node.Stat.Version != 1 || !dropped.Load() {
			s.Fatalf("write applied %d times; response dropped: %v", node.Stat.Version, dropped.Load())
		}
	})
}

func TestWatchReportsEachChangeInOrder(t *testing.T) {
	eachPair(t, func(s *scenario, writer, observer Client) {
		missed := s.change()
		w := s.watch(observer)
		s.wantEvent(w, missed)
		var changes []client.Zxid
		for range 3 {
			stat, err := writer.Set(s.ctx, s.node, "value", Guard{})
			s.ok("write", err)
			changes = append(changes, stat.Mzxid)
		}
		for _, zxid := range changes {
			s.wantEvent(w, zxid)
		}
	})
}
