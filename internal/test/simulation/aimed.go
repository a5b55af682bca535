package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/checker/raftcheck"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

// This file has the faults that wait for a critical moment, or arrange one.

// criticalEvents are the moments at which faults are aimed.
var criticalEvents = []raftcheck.Event{
	syncing, syncing, elected, applied, saving, loading,
	raftcheck.Voted, raftcheck.Appended, raftcheck.Installed, raftcheck.Committed, raftcheck.Proposed, raftcheck.Changed,
	raftcheck.Offered, raftcheck.Outran,
}

// timedCrash crashes a node, or all, at or just after a critical moment.
func (m *nemesis) timedCrash(*node) {
	event := oneOf(m.rng, criticalEvents...)
	n := m.await(m.ctx, event)
	if n == nil {
		return
	}
	time.Sleep(oneOf(m.rng, 0, m.about(m.syncTime/2), m.about(m.syncTime+m.peerDelay)))
	m.note("crash at "+string(event), n.id)
	switch m.rng.IntN(4) {
	case 0:
		m.outage(m.present()...)
	case 1:
		n.kill()
		n.start()
		m.hold(faultLasts / 4) // the new process relies on what the old one left in the page cache
		fallthrough
	default:
		m.outage(n)
	}
}

// coup kills the leader when a follower has synced a membership change, before that can commit.
func (m *nemesis) coup(*node) {
	for n := m.leader; n == m.leader; {
		if n = m.await(m.ctx, raftcheck.Proposed); n == nil {
			return
		}
	}
	leader := m.leader
	leader.kill()
	m.restart(leader)
}

// timedStutter preempts a node's goroutines from a critical moment on.
func (m *nemesis) timedStutter(*node) {
	if n := m.await(m.ctx, oneOf(m.rng, criticalEvents...)); n != nil {
		defer n.stutter()()
		m.hold(stutterLasts)
	}
}

// depose deposes the leader along with part of a minority.
func (m *nemesis) depose(*node) {
	old, voters := m.leader, len(m.raft.Voters())
	stale := []*node{old}
	for _, n := range m.present() {
		if votes := slices.Contains(m.raft.Voters(), n.id); n != old && (!votes || 2*(len(stale)+1) < voters) && !m.oneIn(3) {
			stale = append(stale, n)
		}
	}
	if m.oneIn(3) {
		m.deposeAll(stale, stale)
	} else {
		m.deposeAll(stale, nil)
	}
}

// deposeAll freezes the leader and other stale nodes until the rest have applied a command. They then
// get reads before any timer tells them that they have lost the majority. Those in partitioned cannot
// reach the rest at all. The others are muted, so their read queries still pass.
func (m *nemesis) deposeAll(stale, partitioned []*node) {
	if len(partitioned) > 0 {
		others := slices.DeleteFunc(m.present(), func(n *node) bool { return slices.Contains(stale, n) })
		defer m.partition(bothWays(hosts(partitioned...), hosts(others...))...)()
	}
	if len(partitioned) < len(stale) {
		defer m.mute(stale...)()
	}
	var frozen []*instance
	for _, n := range stale {
		if in := n.running; in != nil {
			in.pause()
			frozen = append(frozen, in)
		}
	}
	ctx, cancel := context.WithTimeout(m.ctx, 2*faultLasts)
	defer cancel()
	if len(m.raft.Voters()) > 2 && m.await(ctx, elected) != nil {
		m.await(ctx, applied)
	}
	m.aimAt(stale...)
	time.Sleep(2 * wireDelay)
	for _, in := range frozen {
		in.resume()
	}
	for range 3 {
		m.hold(electionTime / 8)
		m.aimAt(stale...)
	}
}

// orphanCommit cuts off a leader that has just applied a command, before the others learn that it
// is committed. Its successor gets reads while its own first entry is slow to commit.
func (m *nemesis) orphanCommit(*node) {
	old := m.await(m.ctx, applied)
	if old == nil {
		return
	}
	old.losePower()
	defer m.restart(old)
	ctx, cancel := context.WithTimeout(m.ctx, 2*faultLasts)
	defer cancel()
	n := m.await(ctx, elected)
	if n == nil {
		return
	}
	for _, other := range m.present() {
		other.hungUntil = time.Now().Add(electionTime / 4)
	}
	for range 4 {
		m.aimAt(n, m.anyNode())
		m.hold(electionTime / 16)
	}
}

// strand keeps the others from reaching a follower until they have compacted the entries that it
// lacks. It then loads a snapshot under its clients, which may contain their pending writes.
func (m *nemesis) strand(*node) {
	followers := slices.DeleteFunc(m.members(), func(n *node) bool { return n == m.leader || n.running == nil || !n.running.ready })
	if len(followers) == 0 || len(m.raft.Voters()) == 2 || m.snapshotEntries > strandEntriesMax {
		return
	}
	n := oneOf(m.rng, followers...)
	defer m.block(n)()
	ctx, cancel := context.WithTimeout(m.ctx, 2*faultLasts)
	defer cancel()
	wait(ctx, m.about(faultLasts/2))
	m.compactPast(ctx, n)
}

// block keeps the others from reaching n until unblock is called. It can still reach them.
func (c *cluster) block(n *node) (unblock func()) {
	n.unreachable++
	c.peers.Cut(func(p memnet.Path) bool { return p.To == n.host() })
	return func() { n.unreachable-- }
}

// compactPast extends the log until the leader is likely to have discarded entries that n lacks.
func (c *cluster) compactPast(ctx context.Context, n *node) {
	for n.applied+3*c.snapshotEntries/2 > c.leader.applied && wait(ctx, pipelineEvery) {
		c.proposeAgain(ctx, c.leader, 1)
	}
	wait(ctx, 2*snapshotTime)
}

// raceRemoval removes a voter through a follower, and holds up the forwarded proposal until that
// voter leads. It is then preempted as it proposes its own removal.
func (c *cluster) raceRemoval(ctx context.Context, n *node) {
	old := c.leader
	followers := slices.DeleteFunc(c.members(), func(by *node) bool { return by == old || by == n || by.running == nil })
	if n == old || len(followers) == 0 || !slices.Contains(c.raft.Voters(), n.id) {
		return
	}
	by := oneOf(c.rng, followers...)
	racing := newGroup()
	defer racing.stop()
	racing.run(func(ctx context.Context) {
		if c.await(ctx, raftcheck.Forwarded) != by {
			return
		}
		release := c.peers.stall(paths(hosts(by), hosts(old))...)
		_ = old.do(func(in *instance) error { return in.service.TransferLeader(ctx, n.id) }) // or the removal is an ordinary one
		wait(ctx, 2*c.commitTime())
		release()
		c.note("removal raced", n.id)
		defer n.stutter()()
		wait(ctx, 10*c.commitTime())
	})
	c.remove(ctx, by, n)
}
