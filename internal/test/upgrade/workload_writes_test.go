//go:build linux

package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestWorkloadSmallWritesPassLargeOnes(t *testing.T) {
	wantServed(t, threeServersAt(50), func(s *site) error { return s.writeSmallBesideLarge(s.dialLeader) })
}

func TestWorkloadSmallWritesPassLargeOnesInOneNamespace(t *testing.T) {
	wantServed(t, threeServersAt(50), func(s *site) error { return s.writeSmallBesideLarge(s.joinNamespace("team")) })
}

func TestWorkloadLightWriterPassesPipelines(t *testing.T) {
	wantServed(t, threeServersAt(150), (*site).writeBesidePipelines)
}

func TestWorkloadLargeWriteCompletesBesideSmallerOnes(t *testing.T) {
	wantServed(t, threeServersAt(50), (*site).writeLargeBesideSmaller)
}

func TestWorkloadLargeWritePassesSlowObserver(t *testing.T) {
	wantServed(t, threeServersAt(200), (*site).writeBesideObserver)
}

func TestWorkloadAbandonedWriteOverwritesNoLaterOne(t *testing.T) {
	wantServed(t, deployment{Failover: true}, (*site).abandonDuringStall)
}

func TestWorkloadCloseDuringStallLeavesServerUsable(t *testing.T) {
	wantServed(t, deployment{Failover: true}, (*site).closeDuringStall)
}

func TestWorkloadTimedOutPutOverwritesNoLaterOne(t *testing.T) {
	wantServed(t, deployment{Failover: true, PeerMbit: 200, PeerRTT: 30 * time.Millisecond}, (*site).timeOutBehindObserver)
}

// The servers of a workload.
const leader, follower, observer = 0, 1, 3

// A bulkLoad is a number of sessions that each keep some writes of one size in flight.
type bulkLoad struct{ sessions, inFlight, bytes int }

// start runs the load until stop is called. It returns once a write has completed, and ignores
// errors, because an overloaded cluster may reject the load.
func (l bulkLoad) start(ctx context.Context, dial func() *client.Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var sessions []*client.Client
	for range l.sessions {
		sessions = append(sessions, dial())
	}
	running, announce := context.WithCancel(ctx)
	defer announce()
	var writers sync.WaitGroup
	value := make([]byte, l.bytes)
	for i := range l.sessions * l.inFlight {
		writers.Go(func() {
			for c := sessions[i%l.sessions]; ctx.Err() == nil && c.Err() == nil; announce() {
				_, _ = c.Set(ctx, "/", value)
			}
		})
	}
	<-running.Done()
	return func() {
		cancel()
		writers.Wait()
	}
}

// A steadyLoad starts writes at a fixed rate, whether or not the earlier ones have completed.
type steadyLoad struct {
	writes, bytes  int
	every, timeout time.Duration
}

func (l steadyLoad) run(ctx context.Context, c *client.Client) error {
	var writing sync.WaitGroup
	failures, ticks := make(chan error, l.writes), time.Tick(l.every)
	for range l.writes {
		<-ticks
		writing.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, l.timeout)
			defer cancel()
			if _, err := c.Set(ctx, "/", make([]byte, l.bytes)); err != nil {
				failures <- err
			}
		})
	}
	writing.Wait()
	if len(failures) == 0 {
		return nil
	}
	return missedDeadline{fmt.Errorf("%d of %d writes failed, such as: %v", len(failures), l.writes, <-failures)}
}

// dialLeader opens a session at the leader that survives a long wait behind other writes.
func (s *site) dialLeader() *client.Client {
	return s.dial(leader, client.Config{SessionTimeout: time.Minute})
}

// joinNamespace creates a namespace, and returns a function that opens its sessions at the leader.
func (s *site) joinNamespace(name string) func() *client.Client {
	root := s.dialSuperUser()
	check(s.t, admin.NamespacesOf(root).Create(s.ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: name}}))
	check(s.t, admin.UsersOf(root).Put(s.ctx, name, name))
	token, err := admin.UsersOf(root).NewToken(s.ctx, name, "default", time.Hour)
	check(s.t, err)
	return func() *client.Client {
		c, err := s.dial(leader, client.Config{Token: token, SessionTimeout: time.Minute}).Namespace(s.ctx, name)
		check(s.t, err)
		return c
	}
}

// startSmallWriters makes 50 small writes a second through c for ten seconds. A second, much
// lighter session makes the servers schedule all writes. The function returns once the first 50
// have completed, so that the servers have sized their window on idle links.
func (s *site) startSmallWriters(c *client.Client) (wait func() error) {
	write := func(c *client.Client, writes int, every time.Duration) error {
		return steadyLoad{writes: writes, bytes: 100, every: every, timeout: 4 * time.Second}.run(s.ctx, c)
	}
	errs, light := make(chan error, 2), s.dialLeader()
	go func() { errs <- write(light, 20, 500*time.Millisecond) }()
	err := write(c, 50, 20*time.Millisecond)
	go func() { errs <- write(c, 450, 20*time.Millisecond) }()
	return func() error { return errors.Join(err, <-errs, <-errs) }
}

// writeSmallBesideLarge opens the sessions of both loads with dial.
func (s *site) writeSmallBesideLarge(dial func() *client.Client) error {
	wait := s.startSmallWriters(dial())
	defer bulkLoad{sessions: 200, inFlight: 1, bytes: 200_000}.start(s.ctx, dial)()
	return wait()
}

func (s *site) writeBesidePipelines() error {
	const writes = 50
	c, wait := s.dialLeader(), s.startSmallWriters(s.dialLeader())
	defer bulkLoad{sessions: 12, inFlight: 40, bytes: 10_000}.start(s.ctx, s.dialLeader)()
	ctx, cancel := context.WithTimeout(s.ctx, 8*time.Second)
	defer cancel()
	for i := range writes {
		if _, err := c.Set(ctx, "/", nil); err != nil {
			return errors.Join(missedDeadline{fmt.Errorf("write %d of %d: %v", i+1, writes, err)}, wait())
		}
	}
	return wait()
}

func (s *site) writeLargeBesideSmaller() error {
	c := s.dialLeader()
	defer bulkLoad{sessions: 500, inFlight: 1, bytes: 20_000}.start(s.ctx, s.dialLeader)()
	return steadyLoad{writes: 1, bytes: 500_000, every: time.Second, timeout: 10 * time.Second}.run(s.ctx, c)
}

// stallLasts is longer than a server takes to notice a stall, and shorter than its lease.
const stallLasts = 1200 * time.Millisecond

// sendDuringStall pauses a follower, sends it requests and disconnects. It then writes "new" to the
// root through the leader, and resumes the follower.
func (s *site) sendDuringStall(requests ...jute.Request) error {
	c := s.dialLeader()
	var leaving juteclient.Client
	if _, err := leaving.Connect(s.addrs["zookeeper"][follower]); err != nil {
		return err
	}
	check(s.t, s.cluster.Pause(follower))
	for i := range requests {
		check(s.t, leaving.Send(&requests[i]))
	}
	time.Sleep(stallLasts)
	check(s.t, leaving.Cut())
	_, err := c.Set(s.ctx, "/", []byte("new"))
	check(s.t, s.cluster.Resume(follower))
	return err
}

// largeSet exceeds the window of an idle server, so it is not proposed at once.
var largeSet = jute.Request{Op: jute.OpSetData, Path: "/", Data: make([]byte, 300_000), Version: -1}

func (s *site) abandonDuringStall() error {
	if err := s.sendDuringStall(largeSet); err != nil {
		return err
	}
	// This write queues behind the abandoned one, if the follower still has that.
	c := s.dial(follower, client.Config{})
	if _, _, err := c.Create(s.ctx, "/later", largeSet.Data); err != nil {
		return err
	}
	root, err := c.Get(s.ctx, "/")
	if err == nil && string(root.Data) != "new" {
		return errors.New("the abandoned write overwrote a newer one")
	}
	return err
}

func (s *site) closeDuringStall() error {
	if err := s.sendDuringStall(largeSet, jute.Request{Op: jute.OpCloseSession}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.ctx, 10*time.Second)
	defer cancel()
	c, err := client.Dial(ctx, client.Config{Servers: s.addrs["native"][follower : follower+1]})
	if err != nil {
		return fmt.Errorf("%w\n%s", err, s.cluster.LogTail(follower))
	}
	defer c.Detach()
	_, _, err = c.Create(ctx, "/later", largeSet.Data)
	return err
}

// timeOutBehindObserver gives up on a large etcd put while a slow observer is writing, and then
// puts a small value through another server.
func (s *site) timeOutBehindObserver() error {
	if err := s.addObserver(); err != nil {
		return fmt.Errorf("adding an observer: %w", err)
	}
	c := s.dialEtcd(s.addrs["etcd"][follower])
	if _, err := s.etcd.Put(s.ctx, "key", "connected"); err != nil {
		return err
	}
	s.writeAtSlowObserver()
	impatient, cancel := context.WithTimeout(s.ctx, 150*time.Millisecond)
	defer cancel()
	_, _ = c.Put(impatient, "key", strings.Repeat("x", 500_000)) // it may or may not time out
	if _, err := s.etcd.Put(s.ctx, "key", "new"); err != nil {
		return err
	}
	if _, err := c.Put(s.ctx, "later", strings.Repeat("x", 500_000)); err != nil { // queues behind the first
		return err
	}
	got, err := c.Get(s.ctx, "key")
	if err == nil && string(got.Kvs[0].Value) != "new" {
		return errors.New("the put that timed out overwrote the next one")
	}
	return err
}

// writeBesideObserver makes a server's first large write while a slow observer is writing.
func (s *site) writeBesideObserver() error {
	if err := s.addObserver(); err != nil {
		return fmt.Errorf("adding an observer: %w", err)
	}
	s.writeAtSlowObserver()
	return steadyLoad{writes: 1, bytes: 500_000, every: time.Millisecond, timeout: 2 * time.Second}.run(s.ctx, s.dialLeader())
}

// writeAtSlowObserver starts a write that takes a further three seconds.
func (s *site) writeAtSlowObserver() {
	c := s.dial(observer, client.Config{})
	link := s.peerLinks[observer]
	link.setMbit(2)
	before := link.carried.Load()
	go c.Set(s.ctx, "/", make([]byte, 1_000_000))
	testkit.Until(s.ctx, s.t, "the observer receives a quarter of its write", func() bool {
		return link.carried.Load()-before >= 250_000
	})
}
