package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// replica is a state with a server that proposes to it.
type replica struct {
	t      testing.TB
	s      *State
	header Header
	beats  uint64
	opens  uint64
}

func newReplica(t testing.TB) *replica {
	return &replica{t: t, s: New(), header: Header{Server: 1, Boot: 1, TimeMS: 1000}}
}

// entry makes the next log entry of the commands that fill adds.
func (r *replica) entry(fill func(*Batch)) []byte {
	var b Batch
	fill(&b)
	r.header.Number++
	r.header.TimeMS++
	return b.Entry(nil, r.header)
}

// apply applies an entry and returns what it did, a line an effect.
func (r *replica) apply(entry []byte) []string { return applyTo(r.s, entry) }

func applyTo(s *State, entry []byte) (told []string) {
	_, n := s.Begin(entry)
	for range n {
		for _, e := range s.Step() {
			told = append(told, describe(e))
		}
	}
	return told
}

func describe(e Effect) string {
	switch e.Kind {
	case Changed:
		var b strings.Builder
		fmt.Fprintf(&b, "%d:", e.Zxid)
		for _, c := range e.Changes {
			fmt.Fprintf(&b, " %v %s", wire.EventType(c.Type), c.Path)
		}
		return b.String()
	case Replied:
		f, err := wire.DecodeServerFrame(wire.AppendReply(nil, 1, e.Reply)[4:])
		if err != nil {
			return err.Error()
		}
		if f.Code != wire.CodeOK {
			failure, err := wire.DecodeFailure(f.Result)
			if err != nil {
				return err.Error()
			}
			return strings.TrimSpace(fmt.Sprintf("reply %s %s", f.Code.Name(), failure.Path))
		}
		return fmt.Sprintf("reply ok %d", f.Zxid)
	case Opened:
		return fmt.Sprintf("opened %d on %d %s", e.Session, e.Server, e.Code.Name())
	case Attached:
		return fmt.Sprintf("attached %d to %d last %d %s", e.Session, e.Server, e.Last, e.Code.Name())
	case Ended:
		return strings.TrimSpace(fmt.Sprintf("ended %d %s at %d %s", e.Session, e.Code.Name(), e.Zxid, e.Detail))
	case Renewed:
		return fmt.Sprintf("renewed %d", e.Server)
	case LeaseEnded:
		return fmt.Sprintf("lease of %d ended", e.Server)
	case Ticked:
		return "ticked"
	case Diverged:
		return "diverged"
	case Raised:
		return "raised"
	case QuotaExceeded:
		return e.Detail
	case Refounded:
		return "refounded"
	case Imported:
		return "imported"
	case Unsupported:
		return "unsupported"
	}
	return "?"
}

// do applies one entry with the commands of fill.
func (r *replica) do(fill func(*Batch)) []string { return r.apply(r.entry(fill)) }

// open opens a session on the replica's server and returns its id.
func (r *replica) open(timeoutMS int64) session.ID { return r.openNamed(timeoutMS, "") }

func (r *replica) openNamed(timeoutMS int64, name string) session.ID {
	r.t.Helper()
	told := r.do(func(b *Batch) {
		r.beats++
		b.Beat(r.beats, false)
		r.opens++
		b.Open(r.opens, session.Secret{1}, timeoutMS, name, nil)
	})
	id := session.ID(r.s.Zxid())
	if want := fmt.Sprintf("opened %d on 1 OK", id); told[len(told)-1] != want {
		r.t.Fatalf("told %q, want %q", told, want)
	}
	return id
}

// advance moves the cluster clock.
func (r *replica) advance(by session.Clock) []string {
	from := r.s.Sessions().Clock()
	return r.do(func(b *Batch) { b.Advance(from, from+by, NoSlack, r.s.Mark()) })
}

func request(kind wire.Kind, seq session.Seq, ops ...znode.Op) []byte {
	return wire.AppendRequest(nil, &wire.Request{Kind: kind, Xid: 1, Seq: seq, Ops: ops})[4:]
}

func create(path string, mode znode.Mode) znode.Op {
	return znode.Op{Kind: znode.OpCreate, Path: path, Mode: mode}
}

func (r *replica) write(id session.ID, kind wire.Kind, seq session.Seq, ops ...znode.Op) []string {
	return r.do(func(b *Batch) { b.Write(id, 0, wire.CodeOK, request(kind, seq, ops...)) })
}

// send applies a write that is more than a list of operations.
func (r *replica) send(id session.ID, req wire.Request) []string {
	req.Xid = 1
	return r.do(func(b *Batch) { b.Write(id, 0, wire.CodeOK, wire.AppendRequest(nil, &req)[4:]) })
}

func (r *replica) want(told []string, want ...string) {
	r.t.Helper()
	if !slices.Equal(told, want) {
		r.t.Errorf("told\n  %s\nwant\n  %s", strings.Join(told, "\n  "), strings.Join(want, "\n  "))
	}
}
