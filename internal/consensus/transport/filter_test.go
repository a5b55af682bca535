package transport

import (
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"
)

func TestAddressesAreLearntOnlyOfReplicasThatWereFoundThere(t *testing.T) {
	batch := func(from uint64, addr string) *raftpb.MessageBatch {
		m := message(raftpb.Heartbeat, "")
		m.From = from
		return &raftpb.MessageBatch{SourceAddress: addr, Requests: []raftpb.Message{m}}
	}
	founder := newMessageFilter(shardID, 1, map[uint64]string{1: "a:1", 2: "b:1"})
	founder.learn(2, "evil:1")
	joiner := newMessageFilter(shardID, 1, nil)
	joiner.learn(2, "b:1")
	for _, c := range []struct {
		who    string
		filter *messageFilter
		from   uint64
		addr   string
		keeps  bool
	}{
		{"founder hears a member", founder, 2, "b:1", true},
		{"founder hears a member from elsewhere", founder, 2, "evil:1", false},
		{"founder hears a stranger", founder, 3, "c:1", false},
		{"joiner hears whom it has asked", joiner, 2, "b:1", true},
		{"joiner hears it from elsewhere", joiner, 2, "evil:1", false},
		{"joiner hears a stranger", joiner, 3, "c:1", false},
	} {
		b := batch(c.from, c.addr)
		if n := c.filter.batch(b); n != 0 || len(b.Requests) != 1 {
			t.Errorf("%s: the message was dropped", c.who)
		}
		if kept := b.SourceAddress != ""; kept != c.keeps {
			t.Errorf("%s: address kept: %v", c.who, kept)
		}
	}
}
