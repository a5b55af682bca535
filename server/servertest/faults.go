package servertest

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
)

// Partition splits the servers into groups that cannot reach each other, until [Cluster.Heal] or
// the next call to Partition. A server not listed in any group is isolated. Connections between
// groups stall, as if packets were being dropped. Clients can still reach every server.
func (c *Cluster) Partition(groups ...[]int) {
	c.between.change(func() {
		for i := range c.between.group {
			c.between.group[i] = -1 - i
		}
		for g, group := range groups {
			for _, i := range group {
				c.between.group[i] = g
			}
		}
	})
}

// Block stalls all data sent by server from to server to, until [Cluster.Heal]. The opposite
// direction is unaffected.
func (c *Cluster) Block(from, to int) {
	c.between.change(func() { c.between.blocked[way{from, to}] = true })
}

// Heal undoes [Cluster.Partition] and [Cluster.Block].
func (c *Cluster) Heal() {
	c.between.change(func() {
		clear(c.between.group)
		clear(c.between.blocked)
	})
}

// Pause stalls all client and peer traffic to and from server i, until [Cluster.Resume]. Existing
// connections stay open and clients can still open new ones. To clients and peers the server looks
// like a suspended process, but it keeps running and detects that it is isolated. Use package
// process to suspend a real process.
func (c *Cluster) Pause(i int) {
	c.between.change(func() { c.between.paused[i] = true })
	c.clients.change(func() { c.clients.fronts[i].paused = true })
}

// Resume undoes [Cluster.Pause] and delivers the stalled data.
func (c *Cluster) Resume(i int) {
	c.between.change(func() { c.between.paused[i] = false })
	c.clients.change(func() { c.clients.fronts[i].paused = false })
}

// Kill simulates a crash of server i as closely as is possible in-process. It closes all
// connections without a goodbye frame, then stops the server without transferring leadership. The
// data directory contains what kill -9 would leave, or slightly more. Use [Cluster.Run] to restart
// the server.
func (c *Cluster) Kill(i int) {
	c.t.Helper()
	c.between.kill(i)
	c.clients.fronts[i].shut()
	c.clients.fronts[i].cut()
	c.Stop(i)
}

// Drain shuts down server i gracefully: the server transfers leadership, redirects its clients to
// other servers, and stops. Use [Cluster.Run] to restart it.
func (c *Cluster) Drain(i int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	if err := c.running(i).Drain(ctx); err != nil {
		c.t.Errorf("draining server %d: %v", i+1, err)
	}
	c.Stop(i)
}

// CutClients closes all client connections to server i without a goodbye frame. Clients may
// reconnect to it immediately.
func (c *Cluster) CutClients(i int) { c.clients.fronts[i].cut() }

// RefuseClients closes all client connections to server i and rejects new ones until
// [Cluster.AdmitClients]. The server keeps running and can still reach its peers.
func (c *Cluster) RefuseClients(i int) {
	c.clients.change(func() { c.clients.fronts[i].refusing = true })
	c.clients.fronts[i].cut()
}

// AdmitClients undoes [Cluster.RefuseClients].
func (c *Cluster) AdmitClients(i int) {
	c.clients.change(func() { c.clients.fronts[i].refusing = false })
}

// HoldSession stalls all traffic between the session's client and the servers, until
// [Cluster.ReleaseSession]. Existing connections stay open and new ones can be opened. To the
// servers the client appears suspended or cut off from the network. Its requests are delivered on
// release.
func (c *Cluster) HoldSession(id client.SessionID) {
	c.t.Helper()
	c.needPlaintext()
	c.clients.change(func() { c.clients.held[id] = true })
}

// needPlaintext fails the test if clients must use TLS. The proxy then cannot parse frames, and
// would silently ignore the fault.
func (c *Cluster) needPlaintext() {
	c.t.Helper()
	if config := &c.configs[0]; config.ClientTLS.Cert != "" && !config.ClientPlaintext {
		c.t.Fatal("this fault needs a client without TLS; use ExpireSession, Pause or CutClients")
	}
}

// ReleaseSession undoes [Cluster.HoldSession].
func (c *Cluster) ReleaseSession(id client.SessionID) {
	c.clients.change(func() { delete(c.clients.held, id) })
}

// Delay adds latency d, in each direction, to every frame between clients and the given servers, or
// all servers if none are given. A zero d removes the delay. Frames on a connection stay in order.
// Establishing a TCP connection is not delayed, but the session handshake is.
func (c *Cluster) Delay(d time.Duration, servers ...int) {
	if len(servers) == 0 {
		for i := range c.clients.fronts {
			servers = append(servers, i)
		}
	}
	c.clients.change(func() {
		for _, i := range servers {
			c.clients.fronts[i].delay = d
		}
	})
}

// DelayPeers adds latency d, in each direction, to all data between servers. A commit then takes at
// least twice d, as it does across regions. A zero d removes the delay. The cluster must have been
// started with [StartVirtual] and have several servers.
func (c *Cluster) DelayPeers(d time.Duration) {
	c.t.Helper()
	if c.between.memory == nil || c.Len() == 1 {
		c.t.Fatal("DelayPeers needs several servers that were started with StartVirtual")
	}
	c.between.change(func() { c.between.delay = d })
}

// liftAll lifts all faults. It does not restart stopped servers.
func (c *Cluster) liftAll() {
	c.Heal()
	c.between.change(func() {
		clear(c.between.paused)
		c.between.delay = 0
	})
	c.clients.change(func() {
		clear(c.clients.held)
		c.clients.drops = nil
		for _, f := range c.clients.fronts {
			f.paused, f.refusing, f.delay = false, false, 0
		}
	})
}

// DropReply drops the reply to the session's next write and closes the connection. The write has
// been applied, but the client cannot know that and must retry it. The returned channel is closed
// once the reply has been dropped. Each call drops one reply.
func (c *Cluster) DropReply(id client.SessionID) <-chan struct{} {
	return c.dropNext(&drop{session: id})
}

// DropReplyOf is like [Cluster.DropReply] but drops server i's next reply to a write from any
// session.
func (c *Cluster) DropReplyOf(i int) <-chan struct{} {
	return c.dropNext(&drop{front: c.clients.fronts[i]})
}

func (c *Cluster) dropNext(d *drop) <-chan struct{} {
	c.needPlaintext()
	d.done = make(chan struct{})
	c.clients.change(func() { c.clients.drops = append(c.clients.drops, d) })
	return d.done
}

// ExpireSession terminates a session as if it had timed out, and its client is notified. The
// session's ephemeral nodes have been deleted by the time ExpireSession returns. It uses a
// temporary session of its own, which needs no login and bypasses the client proxy.
func (c *Cluster) ExpireSession(id client.SessionID) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()
	dial := func(_ context.Context, _, addr string) (net.Conn, error) {
		if s := c.healthy()[slices.Index(c.Addrs(), addr)]; s != nil {
			return s.ConnectAdministrator()
		}
		return nil, errors.New("the server is stopped or cannot reach a majority")
	}
	operator, err := client.Dial(clientenv.WithoutNamespace(ctx), client.Config{Servers: c.Addrs(), Name: "servertest", DialContext: dial})
	if err != nil {
		c.t.Fatal(err)
	}
	if err := errors.Join(operator.KillSession(ctx, id), operator.Close(ctx)); err != nil {
		c.t.Fatalf("ending session %v: %v", id, err)
	}
}
