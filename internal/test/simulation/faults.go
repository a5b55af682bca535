package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

// machineFaults affect the servers' processes, disks and links.
var machineFaults = []fault{
	{"power loss", 2, func(m *nemesis, n *node) { m.outage(n) }},
	{"blackout", 1, func(m *nemesis, _ *node) { m.outage(m.present()...) }},
	{"timed crash", 5, (*nemesis).timedCrash},
	{"coup", 2, (*nemesis).coup},
	{"timed stutter", 2, (*nemesis).timedStutter},
	{"deposed leader", 3, (*nemesis).depose},
	{"orphaned commit", 2, (*nemesis).orphanCommit},
	{"outrun leader", 3, func(m *nemesis, _ *node) { m.outrun(m.rng.IntN(outrunWays)) }},
	{"lost offer", 2, (*nemesis).loseOffer},
	{"stranded follower", 5, (*nemesis).strand},
	{"kill", 2, func(m *nemesis, n *node) { n.kill(); m.restart(n) }},
	{"restart", 2, func(m *nemesis, n *node) { n.shutDown(m.rng.IntN(2) == 0); m.restart(n) }},
	{"pause", 2, (*nemesis).pause},
	{"failing sync", 2, (*nemesis).failSync},
	{"slow disk", 1, func(m *nemesis, n *node) { m.set(&n.syncTime, m.about(30*time.Millisecond)) }},
	{"hung disk", 1, func(m *nemesis, n *node) { n.hungUntil = time.Now().Add(m.about(faultLasts)) }},
	{"hung write", 1, func(m *nemesis, n *node) { m.briefly(hangWrites, n) }},
	{"stalled connection", 1, func(m *nemesis, n *node) { m.briefly(stallOne, n) }},
	{"large packets dropped", 1, func(m *nemesis, n *node) { m.briefly(dropLarge, n) }},
	{"slow apply", 2, func(m *nemesis, n *node) { m.set(&n.applyTime, m.about(lagMean)) }},
	{"isolation", 2, func(m *nemesis, n *node) { m.cutOff(bothWays(hosts(n), hosts(m.present()...))) }},
	{"muted", 2, (*nemesis).muteOne},
	{"partial partition", 3, (*nemesis).partialPartition},
	{"peer reset", 1, func(m *nemesis, _ *node) { m.peers.Cut(func(memnet.Path) bool { return m.rng.IntN(3) == 0 }) }},
	{"slow links", 1, func(m *nemesis, _ *node) { m.slowDown(m.peers, m.peerDelay, m.about(30*time.Millisecond)) }},
	{"slow link", 1, (*nemesis).slowLink},
	{"narrow link", 1, (*nemesis).narrowLink},
	{"transfer", 2, (*nemesis).transfer},
	{"transfer storm", 1, (*nemesis).transferStorm},
}

// serverFaults affect whole servers: their clients, clocks and commands.
var serverFaults = []fault{
	{"duplicates", 4, (*nemesis).duplicate},
	{"exile", 2, (*nemesis).exile},
	{"no clients", 2, func(m *nemesis, n *node) { m.stallClients(bothWays(hosts(n), m.clientHosts), 0) }},
	{"silent client", 2, func(m *nemesis, _ *node) {
		m.stallClients(bothWays(m.client(), hosts(m.present()...)), oneOf(m.rng, 0, sessionTimeout))
	}},
	{"half-open client", 2, func(m *nemesis, n *node) {
		m.stallClients(oneOf(m.rng, paths(m.client(), hosts(n)), paths(hosts(n), m.client())), 0)
	}},
	{"client reset", 2, func(m *nemesis, n *node) {
		host := oneOf(m.rng, "", n.host(), m.client()[0])
		m.clients.Cut(func(p memnet.Path) bool { return host == "" || p.From == host || p.To == host })
	}},
	{"slow clients", 2, func(m *nemesis, _ *node) { m.slowDown(m.clients, wireDelay, wireDelayBad) }},
	{"clock drift", 2, func(m *nemesis, n *node) {
		n.clock.setRate(1 + driftMax*(2*m.rng.Float64()-1))
		<-m.ctx.Done()
		n.clock.setRate(1)
	}},
	{"clock leap", 2, func(m *nemesis, n *node) { n.clock.step(m.about(2 * sessionTimeout)) }},
}

// restart starts each node after its own delay.
func (m *nemesis) restart(nodes ...*node) {
	for _, i := range m.rng.Perm(len(nodes)) {
		m.hold(faultLasts / time.Duration(1+len(nodes)))
		nodes[i].start()
	}
}

func (m *nemesis) outage(nodes ...*node) {
	for _, n := range nodes {
		n.losePower()
	}
	m.restart(nodes...)
}

func (m *nemesis) pause(n *node) {
	if in := n.running; in != nil {
		in.pause()
		m.hold(faultLasts)
		in.resume()
	}
}

// failSync fails one of the next syncs, and sometimes cuts the power after the restart.
func (m *nemesis) failSync(n *node) {
	n.failSync = 1 + m.rng.IntN(3)
	m.hold(2 * faultLasts)
	if n.failSync = 0; m.rng.IntN(2) == 0 {
		m.outage(n)
	}
}

func (m *nemesis) cutOff(paths []memnet.Path) {
	defer m.partition(paths...)()
	m.hold(faultLasts)
}

// muteOne leaves a node behind, and able to ask the leader how far.
func (m *nemesis) muteOne(n *node) {
	defer m.mute(n)()
	m.hold(faultLasts)
}

func (m *nemesis) partialPartition(n *node) {
	all := bothWays(hosts(n), hosts(m.present()...))
	m.cutOff(slices.DeleteFunc(all, func(memnet.Path) bool { return m.rng.IntN(2) == 0 }))
}

// exile isolates a server until the others have expired the sessions that stayed with it. In half
// of the cases no other fault gives its clients a reason to leave.
func (m *nemesis) exile(n *node) {
	if m.exiled {
		return // a second exile would only stop the cluster
	}
	m.exiled = true
	lasts := exileMin + m.about(faultLasts)
	if m.rng.IntN(2) == 0 {
		m.quietUntil = time.Now().Add(lasts)
	}
	defer m.partition(bothWays(hosts(n), hosts(m.present()...))...)()
	wait(m.ctx, lasts)
	m.exiled = false
}

func (m *nemesis) slowDown(n *network, usual, slow time.Duration) {
	n.SetDelay(slow)
	m.hold(faultLasts)
	n.SetDelay(usual)
}

// slowLink makes a server learn late what the others have decided.
func (m *nemesis) slowLink(n *node) {
	defer m.delayTo(n, m.about(lateDelay))()
	m.hold(2 * faultLasts)
}

func (c *cluster) delayTo(n *node, delay time.Duration) (undo func()) {
	return c.setPathsTo(n, func(p memnet.Path) { c.peers.SetPathDelay(p, delay) }, func(p memnet.Path) { c.peers.SetPathDelay(p, 0) })
}

func (m *nemesis) narrowLink(n *node) {
	defer m.narrowTo(n, 20_000+m.rng.IntN(500_000))()
	m.hold(2 * faultLasts)
}

func (c *cluster) narrowTo(n *node, bytesPerSecond int) (undo func()) {
	return c.setPathsTo(n, func(p memnet.Path) { c.peers.SetBandwidth(p, bytesPerSecond) }, func(p memnet.Path) { c.peers.SetBandwidth(p, 0) })
}

func (c *cluster) setPathsTo(n *node, set, unset func(memnet.Path)) (undo func()) {
	all := paths(hosts(c.present()...), hosts(n))
	for _, p := range all {
		set(p)
	}
	return func() {
		for _, p := range all {
			unset(p)
		}
	}
}

func (m *nemesis) transfer(by *node) {
	ctx, cancel := context.WithTimeout(m.ctx, stormEvery)
	defer cancel()
	to := m.anyNode()
	_ = by.do(func(in *instance) error { return in.service.TransferLeader(ctx, to.id) })
}

func (m *nemesis) transferStorm(*node) {
	for range stormTransfers {
		m.transfer(m.victim())
		m.hold(stormEvery)
	}
}

func (m *nemesis) client() []string { return []string{oneOf(m.rng, m.clientHosts...)} }

func (m *nemesis) stallClients(paths []memnet.Path, atLeast time.Duration) {
	defer m.clients.stall(paths...)()
	wait(m.ctx, atLeast+m.about(faultLasts))
}
