package transport

import (
	"net"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// A follower that has restarted far behind is first sent the newest entry, which it rejects.
func TestProgressIsUnknownUntilEntriesAreAccepted(t *testing.T) {
	conn, _ := net.Pipe()
	defer conn.Close()
	var lane dataLane
	lane.setConn(conn, nil)
	send := func(index uint64) {
		m := raftpb.Message{Type: raftpb.Replicate, Term: 2, LogIndex: index - 1, Entries: []raftpb.Entry{{Index: index, Term: 2}}}
		lane.enqueue(raftpb.MessageBatch{}, m, time.Now())
	}

	send(900)
	if got, known := lane.progress(); known {
		t.Errorf("before any response: got %+v", got)
	}
	lane.respond(&raftpb.Message{Term: 2, LogIndex: 899, Reject: true})
	if got, known := lane.progress(); known {
		t.Errorf("after a rejection: got %+v", got)
	}
	send(6)
	lane.respond(&raftpb.Message{Term: 2, LogIndex: 6})
	if got, known := lane.progress(); !known || got != (Progress{Sent: 6}) {
		t.Errorf("after an acknowledgement: got %+v, %t", got, known)
	}
	lane.setConn(nil, nil)
	if got, known := lane.progress(); known {
		t.Errorf("after a disconnection: got %+v", got)
	}
}
