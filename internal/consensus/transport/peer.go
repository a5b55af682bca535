package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// peer holds the two lanes to one member. Dragonboat's sender and the prober share it.
type peer struct {
	t        *Transport
	name     string
	cancel   context.CancelFunc // closes both lanes
	users    int                // guarded by t.mu
	replica  atomic.Uint64      // recipient of Raft's messages; 0 before the first
	withheld atomic.Uint64      // index in the last acknowledgement that withholdOwnRemoval lowered
	control  controlLane
	data     dataLane
}

// acquirePeer returns the peer with this name. The caller must release it.
func (t *Transport) acquirePeer(name string) *peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[name]
	if p == nil {
		p = newPeer(t, name)
		t.peers[name] = p
		if !t.closed {
			t.running.Go(p.control.run)
			t.running.Go(p.data.run)
		}
	}
	p.users++
	return p
}

func newPeer(t *Transport, name string) *peer {
	ctx, cancel := context.WithCancel(t.context)
	p := &peer{t: t, name: name, cancel: cancel}
	p.control.lane = lane{t: t, ctx: ctx, target: name, changed: p.controlChanged}
	p.control.wake, p.control.overdue = make(chan struct{}, 1), time.NewTimer(time.Hour)
	p.control.overdue.Stop()
	p.control.requests, p.control.offers = make(chan raftpb.Message, 1), make(chan raftpb.Message, 1)
	p.data.lane = lane{t: t, ctx: ctx, target: name, bulk: true, changed: p.data.setConn, filter: p.data.dropUnwanted}
	p.data.wake = make(chan struct{}, 1)
	return p
}

func (p *peer) release() {
	p.t.mu.Lock()
	defer p.t.mu.Unlock()
	p.users--
	if p.users > 0 {
		return
	}
	p.cancel()
	delete(p.t.peers, p.name)
	if p.t.failures[p.name] == nil {
		delete(p.t.failures, p.name)
	}
}

// keepOpen makes both lanes connect or send a keep-alive. It does not block.
func (p *peer) keepOpen() {
	signal(p.control.wake)
	signal(p.data.wake)
}

func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// controlChanged records the state of the control lane, which determines whether the member counts
// as reachable.
func (p *peer) controlChanged(_ net.Conn, err error) {
	t := p.t
	t.mu.Lock()
	current := t.peers[p.name] == p && !t.closed
	if current {
		t.failures[p.name] = err
	}
	t.mu.Unlock()
	switch {
	case err == ErrDisconnected:
		p.data.interrupt()
	case err != nil && current:
		t.logFailure(p.name, err)
	}
}

// logFailure logs a failed connection attempt. Only a rejected certificate is a warning, because
// the monitor in package consensus reports members that are down.
func (t *Transport) logFailure(target string, err error) {
	var certificate *tls.CertificateVerificationError
	var network *net.OpError
	if !errors.As(err, &certificate) && !(errors.As(err, &network) && network.Op == "remote error") {
		t.cfg.Log.Debug().Err(err).Str("member", target).Msg("cannot connect to a member; retrying")
	} else if ok, suppressed := t.certificateLines.Allow(time.Now()); ok {
		t.cfg.Log.Warn().Err(err).Str("member", target).Int("suppressed", suppressed).Msg("cannot connect to a member; check the TLS files on both servers")
	}
}

// peerOf returns the peer that carries Raft's messages to a replica, or nil. It searches by ID
// rather than by name, because the replica may spell its own address differently.
func (t *Transport) peerOf(replica uint64) *peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		if p.replica.Load() == replica {
			return p
		}
	}
	return nil
}

// throttle applies flow control to a member's responses before Raft sees them.
//
// Each heartbeat response from a lagging follower makes the leader read its log. Responses that
// pile up during a slow read would cause more reads, without end. Raft therefore sees only one
// response per heartbeat that it sent. The others are turned into acknowledgements of index 0,
// which show that the follower is alive and have no other effect. While the flow control window is
// full, the entries read would be discarded, so even fewer responses are let through.
//
// RateLimit messages are neutralized, because with them any one member could make the leader stop
// all writes. Members limit their own backlog instead; see Transport.awaitBacklog.
func (t *Transport) throttle(from uint64, messages []raftpb.Message) {
	p := t.peerOf(from)
	for i := range messages {
		switch m := &messages[i]; {
		case m.Type == raftpb.RateLimit:
			m.Hint = 0
		case p == nil:
		case m.Type == raftpb.ReplicateResp:
			p.data.respond(m)
		case m.Type == raftpb.HeartbeatResp && (p.control.redundant(m) || m.Hint == 0 && p.data.congested()):
			*m = raftpb.Message{Type: raftpb.ReplicateResp, ShardID: m.ShardID, From: m.From, To: m.To, Term: m.Term}
		}
	}
}

// ErrDisconnected is returned by [Transport.Failure] from the loss of a connection until the next
// connection attempt finishes.
var ErrDisconnected = errors.New("the connection was lost")

// Failure returns why there is no message connection to the named member, or nil if there is one.
func (t *Transport) Failure(name string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err, tried := t.failures[name]; tried {
		return err
	}
	return ErrDisconnected
}

// Reachable reports whether a message connection to the named member is open.
func (t *Transport) Reachable(name string) bool { return t.Failure(name) == nil }
