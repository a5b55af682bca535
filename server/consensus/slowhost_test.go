package consensus

import (
	"bytes"
	"context"
	"io/fs"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/vfs"

	"github.com/coxswain-io/coxswain/server/consensus/disk"
)

// slowHost is the disk and the outgoing network of one replica, with adjustable speed.
type slowHost struct {
	disk.FileSystem
	sync, read atomic.Int64 // added to each sync of the log, and to each file opened for reading
	hang       sync.RWMutex // syncs block while it is locked
	delay      atomic.Int64 // of everything written to a dialled connection
	rate       atomic.Int64 // bytes per second and connection; 0: unlimited
	sent       atomic.Int64 // bytes
}

// newSlowCluster starts n replicas, and returns them and their hosts with the leader first.
func newSlowCluster(t *testing.T, n int, electionTimeout time.Duration, changes ...func(*Config)) ([]*node, []*slowHost) {
	t.Helper()
	var hosts []*slowHost
	nodes := newCluster(t, n, func(c *Config) {
		h := &slowHost{FileSystem: disk.NewOSFS()}
		c.fileSystem, c.Dial, c.Tick, c.ElectionTimeout = h, h.dial, tickDefault, electionTimeout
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

func (h *slowHost) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c := &slowConn{Conn: conn, host: h, inTransit: make(chan delayedWrite, 1000)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	go c.deliver()
	return c, nil
}

type slowConn struct {
	net.Conn
	host      *slowHost
	inTransit chan delayedWrite
	ctx       context.Context
	cancel    context.CancelFunc
}

type delayedWrite struct {
	due  time.Time
	data []byte
}

func (c *slowConn) Write(p []byte) (int, error) {
	if rate := c.host.rate.Load(); rate > 0 {
		time.Sleep(time.Duration(len(p)) * time.Second / time.Duration(rate))
	}
	if c.ctx.Err() != nil {
		return 0, net.ErrClosed
	}
	c.host.sent.Add(int64(len(p)))
	select {
	case c.inTransit <- delayedWrite{time.Now().Add(time.Duration(c.host.delay.Load())), bytes.Clone(p)}:
	case <-c.ctx.Done():
	}
	return len(p), nil
}

func (c *slowConn) deliver() {
	defer c.Close()
	for {
		select {
		case w := <-c.inTransit:
			time.Sleep(time.Until(w.due))
			if _, err := c.Conn.Write(w.data); err != nil {
				return
			}
		case <-c.ctx.Done():
			return
		}
	}
}

func (c *slowConn) Close() error {
	c.cancel()
	return c.Conn.Close()
}
