package simulation

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// This file has the faults that put late commands into the log. Real delays produce the same, but
// rarely at a moment when it matters.

func (n *node) submit(ctx context.Context, timeout time.Duration, cmd []byte) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return n.do(func(in *instance) error { return in.log.Submit(ctx, cmd) })
}

// duplicate proposes earlier commands again, as any server may at any time.
func (m *nemesis) duplicate(n *node) {
	ctx, cancel := context.WithTimeout(m.ctx, faultLasts)
	defer cancel()
	for range duplicates {
		m.proposeAgain(ctx, n, oneOf(m.rng, 5, 50, 500))
	}
}

// proposeAgain makes n propose one of the latest commands.
func (c *cluster) proposeAgain(ctx context.Context, n *node, latest int) {
	all := c.ledger.commands
	cmd := all[len(all)-1-c.rng.IntN(min(len(all), latest))].Cmd
	if n.submit(ctx, callWithin, cmd) == nil {
		c.count("commands duplicated")
	}
}

// wander opens sessions, attaches each at two more servers and abandons it, until ctx is done. When the
// last of those servers fails, attachLate has an attempt of a server that is still alive.
func (s *servers) wander(ctx context.Context) {
	for host := s.newClientHost(); wait(ctx, s.about(sessionTimeout/2)); {
		hello := wire.Hello{Version: wire.ProtocolVersion, TimeoutMS: sessionTimeout.Milliseconds()}
		for hello.Attempt = 1; hello.Attempt <= 3; hello.Attempt++ {
			c, err := s.handshake(ctx, host, hello)
			if err != nil {
				break
			}
			c.Close()
			if hello.SessionID == 0 {
				hello.SessionID, hello.Password = c.welcome.SessionID, c.welcome.Password
			}
		}
	}
}

// attachLate proposes the earlier attempts of detached sessions again, until ctx is done.
func (s *servers) attachLate(ctx context.Context) {
	for wait(ctx, s.about(thinkMean)) {
		var late [][]byte
		for _, id := range slices.Sorted(maps.Keys(s.model.sessions)) {
			if session := s.model.sessions[id]; !session.detached.IsZero() {
				late = append(late, session.attaches...)
			}
		}
		if len(late) == 0 {
			continue
		}
		_ = s.anyNode().submit(ctx, electionTime, oneOf(s.rng, late...)) // the model sees any effect
	}
}

// formerServer proposes only commands that must have no effect, which the truth checks.
const formerServer session.Server = 1000

// proposeLate sends what a session's former server may still have on its way, until ctx is done.
func (s *servers) proposeLate(ctx context.Context) {
	for wait(ctx, s.about(callWithin/2)) {
		var b state.Batch
		for _, id := range slices.Sorted(maps.Keys(s.model.sessions)) {
			info, _ := s.truth.st.Sessions().Get(id)
			if info.Attempt < 2 {
				continue
			}
			write := func(seq session.Seq) []byte {
				const lengthBytes = 4
				create := znode.Op{Kind: znode.OpCreate, Path: foreignPrefix + "late"}
				return wire.AppendRequest(nil, &wire.Request{Kind: wire.Create, Seq: seq, Ops: []znode.Op{create}})[lengthBytes:]
			}
			b.Expire(id, info.Attempt-1)
			b.Write(id, 0, wire.CodeOK, write(info.Last+1000)) // its predecessors were lost
			b.Write(id, info.Attempt-1, wire.CodeOK, write(info.Last+1))
			b.WriteBrief(id, info.Attempt-1, wire.CodeOK, write(info.Last+1))
		}
		entry := b.Entry(nil, state.Header{Server: formerServer, Boot: 1, Number: 1})
		if b.Len() > 0 && s.anyNode().submit(ctx, callWithin, entry) == nil {
			s.count("late commands")
		}
	}
}
