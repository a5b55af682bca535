//go:build interop

package dropin

import (
	"io"
	"log"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
)

// trio is three servers of ZooKeeper or coxswain.
type trio struct {
	*lab
	addrs         []string
	kill, run     func(i int)
	pause, resume func(i int)

	// This many writes of that size make a leader send a snapshot.
	fillWrites, fillBytes int
}

func onBoth(t *testing.T, scenario func(*trio)) {
	t.Run("ZooKeeper", func(t *testing.T) {
		e := newEnsemble(t, layout{voters: 3})
		send := func(signal syscall.Signal) func(int) {
			return func(i int) { e.ok(e.machines[i].zooKeeper.Process.Signal(signal)) }
		}
		scenario(&trio{
			lab: e.lab, addrs: e.addrs(), pause: send(syscall.SIGSTOP), resume: send(syscall.SIGCONT), fillWrites: 1200, fillBytes: 100,
			kill: func(i int) { e.machines[i].zooKeeper.stop(syscall.SIGKILL) }, run: func(i int) { e.machines[i].startZooKeeper() },
		})
	})
	t.Run("coxswain", func(t *testing.T) {
		l := newLab(t)
		l.startServers(3, "maxSessionTimeout=300000\n")
		must := func(f func(int) error) func(int) { return func(i int) { l.ok(f(i)) } }
		c := l.cluster
		scenario(&trio{l, l.plain, must(c.Kill), must(c.Run), must(c.Pause), must(c.Resume), 140, 1_000_000})
	})
}

// connect opens a session that outlasts the scenario, on server i only.
func (s *trio) connect(i int) *zk.Conn {
	c, _, err := zk.Connect(s.addrs[i:i+1], 5*time.Minute, zk.WithLogger(log.New(io.Discard, "", 0)))
	s.ok(err)
	s.Cleanup(c.Close)
	s.await("a session", func() bool {
		_, err := c.Create("/key", []byte("first"), 0, zk.WorldACL(zk.PermAll))
		return err == nil || err == zk.ErrNodeExists
	})
	return c
}

func (s *trio) set(c *zk.Conn, path string, value []byte) {
	s.await("a write", func() bool {
		_, err := c.Set(path, value, -1)
		return err == nil
	})
}

func (s *trio) want(c *zk.Conn, value string) {
	s.set(c, "/", nil) // follows whatever its server has resent
	got, _, err := c.Get("/key")
	if s.ok(err); string(got) != value {
		s.Errorf("the node holds %q, want %q", got, value)
	}
}

func TestInteropFailedWriteStaysFailed(t *testing.T) {
	onBoth(t, func(s *trio) {
		c := s.connect(0)
		s.kill(1)
		s.kill(2)
		if _, err := c.Set("/key", []byte("old"), -1); err == nil {
			s.Fatal("a write succeeded without a quorum")
		}
		s.pause(0)
		s.run(1)
		s.run(2)
		s.set(s.connect(1), "/key", []byte("new"))
		s.resume(0)
		s.want(s.connect(0), "new")
	})
}

func TestInteropFollowerCatchesUpFromSnapshot(t *testing.T) {
	onBoth(t, func(s *trio) {
		watcher, writer := s.connect(0), s.connect(1)
		_, _, events, err := watcher.GetW("/key")
		s.ok(err)
		s.kill(0)
		s.set(writer, "/key", []byte("new"))
		for range s.fillWrites {
			s.set(writer, "/", make([]byte, s.fillBytes))
		}
		s.run(0)
		if e := <-events; e.Type != zk.EventNodeDataChanged {
			s.Errorf("the watch got %+v", e)
		}
		s.want(watcher, "new")
	})
}
