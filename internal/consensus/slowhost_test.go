package consensus

import (
	"context"
	"io/fs"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/vfs"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
	"github.com/coxswain-io/coxswain/internal/test/support/nosync"
)

// slowHost is the disk and the outgoing network of one replica, with adjustable speed. A test
// that slows the disk must run in real time: Dragonboat holds mutexes during disk I/O, and waiting
// for a mutex stops a bubble's clock.
type slowHost struct {
	disk.FileSystem
	network    *memnet.Network
	out        memnet.Path
	sync, read atomic.Int64 // added to each sync of the log, and to each file opened for reading
	hang       sync.RWMutex // syncs block while it is locked
	sent       atomic.Int64 // bytes
}

// newSlowCluster starts n replicas, and returns them and their hosts with the leader first.
func newSlowCluster(t *testing.T, n int, electionTimeout time.Duration, changes ...func(*Config)) ([]*node, []*slowHost) {
	t.Helper()
	var hosts []*slowHost
	network := newNetwork()
	nodes := newCluster(t, n, func(c *Config) {
		h := &slowHost{FileSystem: nosync.New(), network: network, out: memnet.Path{From: c.RaftAddr, To: "ports"}}
		c.fileSystem, c.Listen, c.Dial, c.ElectionTimeout = h, network.Host("ports").Listen, h.dial, electionTimeout
		for _, change := range changes {
			change(c)
		}
		hosts = append(hosts, h)
	})
	i := leaderOf(t, nodes).cfg.ReplicaID - 1
	nodes[0], nodes[i], hosts[0], hosts[i] = nodes[i], nodes[0], hosts[i], hosts[0]
	return nodes, hosts
}

func (h *slowHost) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if strings.HasSuffix(name, ".log") {
		time.Sleep(time.Duration(h.read.Load()))
	}
	return h.FileSystem.Open(name, opts...)
}

func (h *slowHost) OpenFile(name string, flag int, mode fs.FileMode) (disk.File, error) {
	f, err := h.FileSystem.OpenFile(name, flag, mode)
	if err != nil {
		return nil, err
	}
	return slowFile{f, h}, nil
}

type slowFile struct {
	disk.File
	host *slowHost
}

// SyncData takes only the injected time, so that the test machine's disk plays no part.
func (f slowFile) SyncData() error {
	f.host.hang.RLock()
	defer f.host.hang.RUnlock()
	time.Sleep(time.Duration(f.host.sync.Load()))
	return nil
}

// setDelay delays everything that the replica writes to the connections that it has dialed.
func (h *slowHost) setDelay(d time.Duration) { h.network.SetPathDelay(h.out, d) }

// setRate limits those connections to a total number of bytes per second.
func (h *slowHost) setRate(rate int) { h.network.SetBandwidth(h.out, rate) }

func (h *slowHost) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := h.network.Host(h.out.From).Dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return countedConn{conn, &h.sent}, nil
}

type countedConn struct {
	net.Conn
	sent *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.sent.Add(int64(len(p)))
	return c.Conn.Write(p)
}
