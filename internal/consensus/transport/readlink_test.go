package transport

import (
	"context"
	"errors"
	"net"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
)

var leading = readindex.Answer{Term: 7, Leads: true, Index: 40, Voters: []uint64{1, 2, 3}}

// confirming starts a server that answers questions about reads, and returns its address.
func confirming(t *testing.T, id uint64, change ...func(*Config)) (*Transport, string) {
	listener := listen(t)
	addr := listener.Addr().String()
	tr, _ := bareTransport(t, listener, nil, id, nil, func(peerquery.Question) peerquery.Answer {
		return peerquery.Answer{Replica: id, Info: &peerquery.Info{RaftAddr: addr}}
	}, append([]func(*Config){func(c *Config) { c.ReadIndex = func() readindex.Answer { return leading } }}, change...)...)
	return tr, addr
}

func readAsker(t *testing.T) *ReadAsker {
	tr, _ := bareTransport(t, listen(t), nil, 2, nil, nil)
	return tr.NewReadAsker(t.Context())
}

func (a *ReadAsker) ready(t *testing.T, id uint64, addr string) {
	t.Helper()
	waitFor(t, "a connection for questions about reads", func() bool { return a.Ready(id, addr) })
}

func TestAServerAnswersQuestionsAboutReads(t *testing.T) {
	_, addr := confirming(t, 1)
	asker := readAsker(t)
	if asker.Ready(1, addr) {
		t.Error("ready before there is a connection")
	}
	asker.ready(t, 1, addr)
	for range 3 {
		if got := asker.Ask([]uint64{1}, time.Minute); !reflect.DeepEqual(got, map[uint64]readindex.Answer{1: leading}) {
			t.Errorf("answers %+v", got)
		}
	}
}

// Whoever gets no Raft messages from here must not confirm reads either.
func TestReadsAreConfirmedOnlyForMembers(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"does not know its members yet": func(c *Config) { c.Refuse = func(uint64, bool) error { return ErrUndecided } },
		"knows that the other one has moved": func(c *Config) {
			addrs := twoMembers(t)
			c.Book = addressbook.New(map[uint64]addressbook.Entry{2: {Name: addrs[1], Addr: addrs[2], Moves: 1}}, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, addr := confirming(t, 1, change)
			asker := readAsker(t)
			asker.ready(t, 1, addr)
			if got := asker.Ask([]uint64{1}, time.Minute); !reflect.DeepEqual(got, map[uint64]readindex.Answer{1: {}}) {
				t.Errorf("answers %+v, want an empty one", got)
			}
		})
	}
	t.Run("refuses the other one", func(t *testing.T) {
		_, addr := confirming(t, 1, func(c *Config) { c.Refuse = func(uint64, bool) error { return errors.New("removed") } })
		asker := readAsker(t)
		asker.ready(t, 1, addr)
		if got := asker.Ask([]uint64{1}, time.Minute); got != nil {
			t.Errorf("answers %+v", got)
		}
	})
}

func TestAServerThatDoesNotAnswerAboutReadsIsLeftAloneForAWhile(t *testing.T) {
	var calls atomic.Uint64
	stuck := make(chan struct{})
	_, one := confirming(t, 1, func(c *Config) {
		c.ReadIndex = func() readindex.Answer {
			if calls.Add(1) == 1 {
				<-stuck
			}
			return leading
		}
	})
	var term atomic.Uint64
	_, three := confirming(t, 3, func(c *Config) {
		c.ReadIndex = func() readindex.Answer { return readindex.Answer{Term: term.Add(1)} }
	})
	asker := readAsker(t)
	asker.ready(t, 1, one)
	asker.ready(t, 3, three)
	if got := asker.Ask([]uint64{1, 3}, 20*time.Millisecond); got != nil {
		t.Errorf("answers %+v", got)
	}
	close(stuck)
	if asker.Ready(1, one) {
		t.Error("ready although it has just not answered")
	}
	// The first answer of server 3 was not read, and belongs to another question.
	waitFor(t, "the first answer of server 3", func() bool { return term.Load() == 1 })
	if got := asker.Ask([]uint64{3}, time.Minute); got[3].Term != 2 {
		t.Errorf("answer of term %d to another question", got[3].Term)
	}
	asker.ready(t, 1, one)
	if got := asker.Ask([]uint64{1, 3}, time.Minute); len(got) != 2 || !got[1].Leads {
		t.Errorf("answers %+v", got)
	}
}

// hookedConn calls written before each write.
type hookedConn struct {
	net.Conn
	written func()
}

func (c hookedConn) Write(b []byte) (int, error) {
	c.written()
	return c.Conn.Write(b)
}

func TestACommitIndexIsNotedBeforeItLeaves(t *testing.T) {
	reads := new(readindex.Record)
	_, addr := confirming(t, 1)
	from, _ := bareTransport(t, listen(t), nil, 2, nil, nil, func(c *Config) { c.Reads = reads })
	var sent raftpb.Message
	written := make(chan struct{}, 1)
	from.cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		return hookedConn{c, func() {
			a := reads.Answer(func() uint64 { return sent.Term }, func() (uint64, map[uint64]string) { return 0, nil })
			if !a.Leads || a.Index != sent.Commit {
				t.Errorf("a message has left with commit index %d of term %d, and this replica answers %+v", sent.Commit, sent.Term, a)
			}
			signal(written)
		}}, err
	}
	conn, err := from.GetConnection(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, sent = range []raftpb.Message{
		{Type: raftpb.Replicate, Term: 3, Commit: 9, Entries: []raftpb.Entry{{Term: 2, Index: 8}, {Term: 3, Index: 9}, {Term: 3, Index: 10}}},
		{Type: raftpb.Heartbeat, Term: 3, Commit: 10},
	} {
		sendBatch(t, conn, "", sent)
		<-written
	}
}

func TestMalformedAnswersAboutReads(t *testing.T) {
	good := appendReadAnswer(nil, 5, leading)
	if number, a, err := decodeReadAnswer(good); err != nil || number != 5 || !reflect.DeepEqual(a, leading) {
		t.Fatalf("answer %d %+v, %v", number, a, err)
	}
	many := leading
	many.Voters = make([]uint64, readVotersMax+1)
	if _, a, err := decodeReadAnswer(appendReadAnswer(nil, 5, many)); err != nil || a.Leads {
		t.Errorf("an answer with too many voters: %+v, %v", a, err)
	}
	for name, b := range map[string][]byte{
		"empty": nil, "half a number": good[:20], "an index and no voters": good[:24], "a voter twice": append(good[:40:40], good[32:40]...),
		"too many voters": make([]byte, 8*(4+readVotersMax)),
	} {
		if _, _, err := decodeReadAnswer(b); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
