package admission

import (
	"bytes"
	"sync"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// machine is a state machine without a server. Its clock stands still, so nothing expires.
type machine struct {
	run
	state   *state.State
	entries uint64
	admin   session.ID
}

func newMachine(r run) *machine {
	m := &machine{run: r, state: state.New()}
	m.apply(func(b *state.Batch) {
		b.Raise(feature.First, feature.Floor, state.ClusterID{1})
		b.Beat(1, false)
	})
	m.admin = m.open(access.Identity{Super: true})
	return m
}

// takeSteps calls step n times. It raises the level halfway, and restores snapshots at random.
func (m *machine) takeSteps(n int, step func()) {
	for i := range n {
		if i == n/2 {
			m.apply(func(b *state.Batch) { b.Raise(feature.Floor, feature.Newest, state.ClusterID{1}) })
		}
		if m.IntN(n/4) == 0 {
			m.restore()
		}
		step()
	}
}

func (m *machine) raised() bool { return m.state.Level() == feature.Newest }

func (m *machine) restore() {
	var file bytes.Buffer
	snapshot := m.state.Snapshot()
	defer snapshot.Close()
	m.must(snapshot.WriteTo(&file, new(sync.Mutex), nil))
	restored, err := state.Restore(&file)
	m.must(err)
	restored.Replace(m.state)
	m.state = restored
}

// apply applies one log entry, and returns the code of its last response.
func (m *machine) apply(fill func(*state.Batch)) (code wire.Code) {
	m.entries++
	var b state.Batch
	fill(&b)
	_, commands := m.state.Begin(b.Entry(nil, state.Header{Server: 1, Boot: 1, Number: m.entries, TimeMS: 1.8e12}))
	for range commands {
		for _, e := range m.state.Step() {
			code = e.Code
			if e.Kind == state.Replied {
				frame, err := wire.DecodeServerFrame(wire.AppendReply(nil, 1, e.Reply)[4:])
				m.must(err)
				code = frame.Code
			}
		}
	}
	return code
}

func (m *machine) open(who access.Identity) session.ID {
	m.apply(func(b *state.Batch) { b.Open(m.entries, session.Secret{1}, session.MaxTimeoutMS, "", &who) })
	return session.ID(m.state.Zxid())
}

func (m *machine) send(by session.ID, request wire.Request) wire.Code {
	info, _ := m.state.Sessions().Get(by)
	request.Seq, request.Ack = info.Last+1, info.Last
	return m.apply(func(b *state.Batch) { b.Write(by, 0, wire.CodeOK, wire.AppendRequest(nil, &request)[4:]) })
}

// administer sends a request that must succeed.
func (m *machine) administer(request wire.Request) {
	m.Helper()
	if code := m.send(m.admin, request); code != wire.CodeOK {
		m.Fatalf("%v: %+v %+v", code, request.Ops, request.Mirror)
	}
}

// store creates or overwrites a node.
func (m *machine) store(path, data string) {
	m.Helper()
	m.administer(multi(
		znode.Op{Kind: znode.OpCreate, Path: path, Flags: znode.CreateParents | znode.CreateIfAbsent},
		znode.Op{Kind: znode.OpSet, Path: path, Data: []byte(data)},
	))
}

func multi(ops ...znode.Op) wire.Request { return wire.Request{Kind: wire.Multi, Ops: ops} }
