package server_test

import (
	"context"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/test/support/nosync"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// An operation is something that a server needs from its machine.
type operation string

const (
	logSync        operation = "log sync"
	logWrite       operation = "log write"
	logReserve     operation = "preparing a log file"
	opening        operation = "opening the log"
	applying       operation = "apply"
	dataStat       operation = "stat"
	dataStatfs     operation = "statfs"
	backupStatfs   operation = "backup"
	allPackets     operation = "all packets"
	largePackets   operation = "large packets"
	newConnections operation = "new connections"
)

const packetBytesMax = 1400

// segmentBytes is the unit in which connections share a limited uplink. Smaller writes pass at once.
const segmentBytes = 16 << 10

// faultyCluster is a cluster in which one operation of one server can be broken.
type faultyCluster struct {
	*servertest.Cluster
	t       *testing.T
	configs []server.Config
	fault   atomic.Pointer[hostFault]

	uplinkRate atomic.Int64           // each server's rate in bytes per second; 0 is unlimited
	fastUplink atomic.Pointer[string] // the Raft address of a server that is exempt
	bulkBytes  atomic.Int64           // sent in writes of more than segmentBytes
}

type hostFault struct {
	raftAddr string
	operation
}

func startFaulty(t *testing.T, n int) *faultyCluster {
	c := &faultyCluster{t: t}
	c.fault.Store(&hostFault{})
	c.Cluster = servertest.StartVirtual(t, n, func(config *server.Config) {
		h := faultyHost{nosync.New(), c, config.RaftAddr, make(chan struct{}, 1)}
		config.OpenLog = h.openLog
		config.ZooKeeperAddr = "127.0.0.1:0"
		config.BackupDir, config.BackupEvery = t.TempDir(), 20*time.Second
		config.AuditLog = filepath.Join(t.TempDir(), "audit")
		backups := config.BackupDir
		config.SetFreeDisk(func(dir string) (uint64, error) {
			if dir == backups {
				h.perform(backupStatfs)
			} else {
				h.perform(dataStatfs)
			}
			return 1 << 40, nil
		})
		c.configs = append(c.configs, *config)
	})
	return c
}

func (c *faultyCluster) breakOperation(i int, op operation) {
	c.fault.Store(&hostFault{c.configs[i].RaftAddr, op})
}

func (c *faultyCluster) broken(raftAddr string, op operation) bool {
	return *c.fault.Load() == hostFault{raftAddr, op}
}

func (c *faultyCluster) cutLink(a, b int) {
	c.Block(a, b)
	c.Block(b, a)
}

func (c *faultyCluster) repair() {
	c.fault.Store(&hostFault{})
	c.Heal()
	for i, config := range c.configs {
		if err := os.MkdirAll(filepath.Dir(config.AuditLog), 0o700); err != nil {
			c.t.Error(err)
		}
		if c.Server(i) == nil {
			c.Run(i)
		}
	}
}

type faultyHost struct {
	disk.FileSystem
	cluster  *faultyCluster
	raftAddr string
	uplink   chan struct{} // full while a segment is being sent
}

// transmit takes as long as the uplink needs for a write.
func (h faultyHost) transmit(bytes int) {
	h.cluster.bulkBytes.Add(int64(bytes))
	rate, fast := h.cluster.uplinkRate.Load(), h.cluster.fastUplink.Load()
	if rate > 0 && (fast == nil || *fast != h.raftAddr) {
		h.uplink <- struct{}{}
		time.Sleep(time.Duration(bytes) * time.Second / time.Duration(rate))
		<-h.uplink
	}
}

// perform hangs while op is broken.
func (h faultyHost) perform(op operation) {
	for h.cluster.broken(h.raftAddr, op) && h.cluster.t.Context().Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
}

func (h faultyHost) openLog(config consensus.Config, m consensus.Machine) (server.Log, error) {
	dial := config.Dial
	config.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		broken := func(op operation) bool { return h.cluster.broken(h.raftAddr, op) || h.cluster.broken(addr, op) }
		if broken(newConnections) {
			return nil, syscall.ETIMEDOUT
		}
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return faultyConn{conn.(halfCloser), h, broken}, nil
	}
	l, err := consensus.Open(config.WithFileSystem(h), faultyMachine{m, h})
	h.perform(opening) // its peers get responses already
	return l, err
}

func (h faultyHost) Stat(name string) (fs.FileInfo, error) {
	h.perform(dataStat)
	return h.FileSystem.Stat(name)
}

func (h faultyHost) OpenFile(name string, flag int, mode fs.FileMode) (disk.File, error) {
	f, err := h.FileSystem.OpenFile(name, flag, mode)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return faultyFile{f, h}, nil
}

type faultyFile struct {
	disk.File
	host faultyHost
}

func (f faultyFile) SyncData() error {
	f.host.perform(logSync)
	return f.File.SyncData()
}

func (f faultyFile) Reserve(bytes int64) error {
	f.host.perform(logReserve)
	return f.File.Reserve(bytes)
}

func (f faultyFile) Write(p []byte) (int, error) {
	f.host.perform(logWrite)
	return f.File.Write(p)
}

func (f faultyFile) WriteAt(p []byte, offset int64) (int, error) {
	f.host.perform(logWrite)
	return f.File.WriteAt(p, offset)
}

type faultyMachine struct {
	consensus.Machine
	host faultyHost
}

func (m faultyMachine) Apply(entries []consensus.Entry) {
	m.host.perform(applying)
	m.Machine.Apply(entries)
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

type faultyConn struct {
	halfCloser
	host   faultyHost
	broken func(operation) bool
}

// Write fails as it does once the kernel gives up retransmitting.
func (c faultyConn) Write(p []byte) (int, error) {
	if c.broken(allPackets) || len(p) > packetBytesMax && c.broken(largePackets) {
		c.Close()
		return 0, syscall.ETIMEDOUT
	}
	if len(p) <= segmentBytes {
		return c.halfCloser.Write(p)
	}
	written := 0
	for segment := range slices.Chunk(p, segmentBytes) {
		c.host.transmit(len(segment))
		n, err := c.halfCloser.Write(segment)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
