package consensus

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// tunnelConn delivers nothing from its first large write on, if that comes while narrow is set.
type tunnelConn struct {
	net.Conn
	narrow  *atomic.Bool
	stalled bool
}

func (c *tunnelConn) Write(p []byte) (int, error) {
	c.stalled = c.stalled || len(p) > 1400 && c.narrow.Load()
	if c.stalled {
		return len(p), c.SetWriteDeadline(time.Time{}) // fails once it is closed
	}
	return c.Conn.Write(p)
}

func TestLeaderBehindWrongMTUGivesWay(t *testing.T) {
	virtually(t, func(t *testing.T) {
		var narrow [4]atomic.Bool // by ID
		nodes, _ := newSlowCluster(t, 3, 0, func(c *Config) {
			dial, id := c.Dial, c.ReplicaID
			c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := dial(ctx, network, addr)
				return &tunnelConn{Conn: conn, narrow: &narrow[id]}, err
			}
		})
		old := nodes[0]
		narrow[old.cfg.ReplicaID].Store(true)
		began := time.Now()
		submit(t, nodes[1], strings.Repeat("x", 1<<20))
		if took := time.Since(began); took > 3*time.Second || old.log.IsLeader() {
			t.Errorf("the write took %v of virtual time; the old leader leads: %t", took, old.log.IsLeader())
		}
		waitFor(t, "its probes to fail", func() bool { return len(old.log.Timing().PeerRTTSeconds) == 0 })

		narrow[old.cfg.ReplicaID].Store(false)
		ctx, cancel := testContext()
		defer cancel()
		if err := nodes[1].log.TransferLeadershipTo(ctx, old.cfg.ReplicaID); err != nil {
			t.Fatal(err)
		}
		submit(t, old, "leads again")
		sameLedgers(t, nodes)
	})
}

// exhaustedListener fails like a process without file descriptors.
type exhaustedListener struct {
	net.Listener
	exhausted *atomic.Bool
}

func (l exhaustedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil && l.exhausted.Load() {
		conn.Close()
		return nil, syscall.EMFILE
	}
	return conn, err
}

func TestLeaderWithoutDescriptorsLetsFollowerReturn(t *testing.T) {
	virtually(t, func(t *testing.T) {
		var exhausted [4]atomic.Bool // by ID
		nodes, _ := newSlowCluster(t, 3, 0, func(c *Config) {
			listen, id := c.Listen, c.ReplicaID
			c.Listen = func(network, addr string) (net.Listener, error) {
				l, err := listen(network, addr)
				return exhaustedListener{l, &exhausted[id]}, err
			}
		})
		waitFor(t, "all connections", func() bool { return len(nodes[1].log.Timing().PeerRTTSeconds) == 2 })
		nodes[2].stop(t)
		exhausted[nodes[0].cfg.ReplicaID].Store(true)
		nodes[2].start(t)
		submit(t, nodes[2], "back")
	})
}
