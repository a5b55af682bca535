package transport

import (
	"testing"

	"github.com/VictoriaMetrics/metrics"
	"github.com/lni/dragonboat/v4/raftpb"
)

func TestAcknowledgementFromRespelledAddressReopensWindow(t *testing.T) {
	const name, respelled = "LocalHost:2", "127.0.0.1:2"
	leader := New(Config{Shard: 1, Replica: 1, Members: map[uint64]string{2: name}, Metrics: metrics.NewSet()})
	leader.messages = func(raftpb.MessageBatch) {}
	leader.Release()
	p := newPeer(leader, name) // its lanes do not run, so nothing is dialed
	leader.peers[name] = p

	entry := raftpb.Message{Type: raftpb.Replicate, ShardID: 1, From: 1, To: 2, Term: 1, Entries: []raftpb.Entry{{Index: 1, Term: 1}}}
	if err := (&messageLink{peer: p}).SendMessageBatch(raftpb.MessageBatch{Requests: []raftpb.Message{entry}}); err != nil || p.data.window.bytes == 0 {
		t.Fatalf("the entry is not in flight: %v", err)
	}
	ack := raftpb.Message{Type: raftpb.ReplicateResp, ShardID: 1, From: 2, To: 1, Term: 1, LogIndex: 1}
	payload := raftpb.MustMarshal(&raftpb.MessageBatch{SourceAddress: respelled, Requests: []raftpb.Message{ack}})
	if err := (&inboundConn{t: leader}).messages(payload); err != nil || p.data.window.bytes != 0 {
		t.Errorf("%d bytes are still in flight: %v", p.data.window.bytes, err)
	}
}
