package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
)

// replica is the smallest service that uses the log as a server does. Its commands are text.
type replica struct {
	*consensus.Log
	run        *logRun
	node       *node
	ctx        context.Context
	state      replicaState
	registered chan struct{} // closed once this boot is in the state
	written    int
}

type replicaState struct {
	Commands  int
	Boots     map[uint64]uint64
	Observers map[uint64]bool
	Marks     int // changes of Observers, which makes a repeated one void
}

func (r *logRun) launch(in *instance) (service, error) {
	n := in.node
	p := &replica{run: r, node: n, ctx: in.ctx, registered: make(chan struct{})}
	p.state = replicaState{Boots: map[uint64]uint64{}, Observers: map[uint64]bool{}}
	var err error
	p.Log, err = in.openLog(consensus.Config{
		DataDir: n.dataDir(), ReplicaID: n.id, RaftAddr: n.raftAddr(), Members: r.founders, Join: n.joins,
		PackLevel: r.packLevel, OfferLevel: 1, QueueBytes: r.queueBytes, Fatal: in.crash,
		Observes: func(id uint64) bool { return p.state.Observers[id] }, SetObserves: p.setObserves,
	}, p)
	if err != nil {
		return nil, err
	}
	go p.serve()
	return p, nil
}

func (p *replica) setObserves(ctx context.Context, id uint64, observes bool) (err error) {
	for err == nil && p.state.Observers[id] != observes {
		err = p.Submit(ctx, fmt.Appendf(nil, "observer %d %t %d", id, observes, p.state.Marks))
	}
	return err
}

// serve registers the boot, and then writes and reads until the replica shuts down.
func (p *replica) serve() {
	if p.run.rng.IntN(2) == 0 && p.Log.Ready(p.ctx) != nil {
		return
	}
	if p.Submit(p.ctx, fmt.Appendf(nil, "boot %d %d", p.node.id, p.Boot())) != nil {
		return
	}
	close(p.registered)
	for _, step := range []func(context.Context) error{p.write, p.pipeline, p.read, p.read} {
		go func() {
			for wait(p.ctx, p.run.about(p.run.think)) {
				if p.run.idle == 0 {
					_ = step(p.ctx) // fails only at shutdown
				}
			}
		}()
	}
}

func (p *replica) command(padding int) []byte {
	p.written++
	return append(fmt.Appendf(nil, "write %d %d %d", p.node.id, p.Boot(), p.written), make([]byte, padding)...)
}

func (p *replica) write(ctx context.Context) error {
	padding := 0
	if p.run.rng.IntN(100) == 0 {
		padding = p.run.rng.IntN(largeCommandBytes)
	}
	from, cmd := p.state.Commands, p.command(padding)
	if err := p.Submit(ctx, cmd); err != nil || p.run.failed() {
		return err
	}
	p.run.result.Counts["writes"]++
	if !slices.ContainsFunc(p.run.ledger.commands[from:p.state.Commands], func(e consensus.Entry) bool { return bytes.Equal(e.Cmd, cmd) }) {
		p.run.fail("P3: server %d acknowledges %.30q, which it has not applied", p.node.id, cmd)
	}
	return nil
}

// pipeline overlaps a few commands.
func (p *replica) pipeline(ctx context.Context) error {
	for range p.run.rng.IntN(3) {
		p.send(0)
		time.Sleep(pipelineEvery)
	}
	s, err := p.Pipeline(p.command(0))
	if err != nil {
		return err
	}
	defer s.Close()
	s.Send()
	return s.Wait(ctx)
}

// send proposes a command once, without waiting. After abandon, no queued copy is forwarded.
func (p *replica) send(padding int) (abandon func()) {
	s, err := p.Pipeline(p.command(padding))
	if err != nil {
		panic(err)
	}
	s.Send()
	return s.Close
}

func (p *replica) read(ctx context.Context) error {
	decided, check := len(p.run.ledger.commands), p.run.raft.ExpectRead(p.node.id)
	if p.state.Commands < decided {
		p.countReadBehind()
	}
	if err := p.Log.Ready(ctx); err != nil {
		return err
	}
	if p.run.result.Counts["reads"]++; p.state.Commands < decided {
		p.run.fail("P1: server %d has %d commands after a barrier, but %d were applied before it", p.node.id, p.state.Commands, decided)
	}
	check(p.lastIndex())
	return nil
}

// readMembership uses Raft's own ReadIndex. Changes of the membership rely on it as on a barrier.
func (p *replica) readMembership(ctx context.Context) error {
	check := p.run.raft.ExpectRead(p.node.id)
	err := p.PromoteObserver(ctx, 0) // there is no server 0
	if !refused(err, consensus.ReasonUnknownMember) {
		return err
	}
	check(p.lastIndex())
	return nil
}

// lastIndex returns the log index of the last command in the state, or 0.
func (p *replica) lastIndex() uint64 {
	if p.state.Commands == 0 {
		return 0
	}
	return p.run.ledger.commands[p.state.Commands-1].Index
}

// countReadBehind counts a read on a replica that lacks a command, but has reason to believe that it
// or its leader is current.
func (p *replica) countReadBehind() {
	in, c := p.node.running, p.run.cluster
	if in == nil || in.leader == 0 {
		return
	}
	switch leads, deposed := in.leader == p.node.id, in.term < c.term; {
	case leads && deposed:
		c.count("read on a deposed leader")
	case leads && p.state.Commands < c.inherited:
		c.count("read on a new leader")
	case deposed && p.state.Observers[p.node.id]:
		c.count("read on a deposed leader's observer")
	}
}

// Ready implements service.
func (p *replica) Ready(ctx context.Context) error {
	select {
	case <-p.registered:
		return p.read(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TransferLeader implements service.
func (p *replica) TransferLeader(ctx context.Context, to uint64) error {
	return p.TransferLeadershipTo(ctx, to)
}

// Drain implements service.
func (p *replica) Drain(ctx context.Context) error { return p.TransferLeadership(ctx) }

// Apply implements consensus.Machine.
func (p *replica) Apply(entries []consensus.Entry) {
	for _, e := range entries {
		p.state.Commands++
		var id, boot uint64
		var observes bool
		var marks int
		switch e.Cmd[0] {
		case 'b':
			fmt.Sscanf(string(e.Cmd), "boot %d %d", &id, &boot)
			p.state.Boots[id] = max(p.state.Boots[id], boot)
		case 'o':
			if fmt.Sscanf(string(e.Cmd), "observer %d %t %d", &id, &observes, &marks); marks == p.state.Marks {
				p.state.Observers[id], p.state.Marks = observes, marks+1
			}
		}
	}
}

// NewestBoot implements consensus.Machine.
func (p *replica) NewestBoot(id uint64) uint64 { return p.state.Boots[id] }

// Snapshot implements consensus.Machine.
func (p *replica) Snapshot() (consensus.Snapshot, error) {
	p.run.result.Counts["snapshots"]++
	state, err := json.Marshal(p.state)
	return snapshot{state, p.run.padding}, err
}

// Recover implements consensus.Machine.
func (p *replica) Recover(r io.Reader) error {
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return json.NewDecoder(bytes.NewReader(content)).Decode(&p.state)
}

type snapshot struct{ state, padding []byte }

func (s snapshot) WriteTo(w io.Writer, _ <-chan struct{}) error {
	_, err := w.Write(s.state)
	if err == nil {
		_, err = w.Write(s.padding)
	}
	return err
}

func (snapshot) Close() {}
