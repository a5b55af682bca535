package modellog

import (
	"bytes"
	"context"

	"github.com/coxswain-io/coxswain/server/consensus"
)

// windowMax is small because the model reorders messages far more often than TCP connections do.
const windowMax = 4

// Window returns a window that varies with the log position, so that servers keep switching
// between lockstep and pipelining.
func (l *Log) Window() consensus.Window {
	l.cluster.mu.Lock()
	defer l.cluster.mu.Unlock()
	const entriesPerPhase = 16
	return consensus.Window{Entries: 1 + int((l.applied/entriesPerPhase+l.disk.id)%windowMax)}
}

// Pipeline returns an unsent submission of cmd, as consensus.Log does.
func (l *Log) Pipeline(cmd []byte) (consensus.Submission, error) {
	if len(cmd) == 0 || len(cmd) > consensus.CommandBytesMax {
		return nil, consensus.ErrCommandTooLarge
	}
	l.cluster.mu.Lock()
	defer l.cluster.mu.Unlock()
	l.sequence++
	from := origin{replica: l.disk.id, boot: l.boot, seq: l.sequence}
	return &pipelined{l, &submission{entry: entry{cmd: bytes.Clone(cmd), from: from}}}, nil
}

// pipelined implements consensus.Submission.
type pipelined struct {
	log    *Log
	latest *submission
}

func (p *pipelined) Send() {
	l := p.log
	l.cluster.mu.Lock()
	defer l.cluster.mu.Unlock()
	l.withdraw(p.latest)
	p.latest = &submission{entry: p.latest.entry, proposed: p.latest.proposed, applied: make(chan struct{}), pipelined: true}
	if !l.over {
		l.submissions = append(l.submissions, p.latest)
		l.propose(p.latest)
	}
}

func (p *pipelined) Wait(ctx context.Context) error { return p.log.await(ctx, p.latest) }

func (p *pipelined) Close() {
	p.log.cluster.mu.Lock()
	defer p.log.cluster.mu.Unlock()
	p.log.withdraw(p.latest)
}
