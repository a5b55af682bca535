package transport

import (
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
)

func TestWhoMaySendMessagesAfterAMove(t *testing.T) {
	book := addressbook.New(map[uint64]addressbook.Entry{2: {Name: "a:1", Addr: "b:1", Moves: 1}, 3: {Name: "c:1", Addr: "c:1"}}, nil)
	tr := &Transport{cfg: Config{Book: book}}
	for _, c := range []struct {
		who    string
		from   uint64
		source string // in the message
		name   string // for Dragonboat
		known  bool
		fails  bool
	}{
		{"a server that never moved", 3, "c:1", "c:1", true, false},
		{"one that has moved", 2, "a:1 b:1", "a:1", true, false},
		{"one that has moved on since", 2, "a:1 d:1", "a:1", false, false},
		{"one that has moved, as is not known yet", 3, "c:1 d:1", "c:1", false, false},
		{"a new member that has moved", 4, "e:1 f:1", "e:1", false, false},
		{"a new member that never moved", 4, "e:1", "e:1", true, false},
		{"a copy at an address that was given up", 2, "a:1", "a:1", false, true},
	} {
		b := raftpb.MessageBatch{SourceAddress: c.source, Requests: []raftpb.Message{{From: c.from}}}
		_, known, err := tr.sender(&b)
		if b.SourceAddress != c.name || known != c.known || (err != nil) != c.fails {
			t.Errorf("%s: name %q, known %v, %v", c.who, b.SourceAddress, known, err)
		}
	}
}
