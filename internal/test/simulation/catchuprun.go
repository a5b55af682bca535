package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
)

// catchUpRun is a run in which followers load snapshots under their clients. Among random faults,
// few clients stay connected for that long, and fewer have a watch that the snapshot concerns.
type catchUpRun struct {
	*servers
	etcd   *etcdClient
	writer *client.Client // an administrator at the leader
}

// RunCatchUp runs servers that fall behind the compacted log. See [RunServers] for the requirements.
func RunCatchUp(t *testing.T, cfg Config) *Result {
	return simulate(t, cfg, func(_ *testing.T, c *cluster) {
		r := &catchUpRun{servers: newServers(c, state.New())}
		// A follower must catch up before its lease ends.
		c.snapshotEntries, c.syncTime, c.peerDelay = catchUpSnapshotEntries, min(c.syncTime, 5*time.Millisecond), min(c.peerDelay, time.Millisecond)
		if !c.found(3) || !r.prepare(state.LevelNewest) {
			return
		}
		if !r.setUp(createNamespace) {
			return
		}
		r.etcd = r.newEtcdClient()
		for i := 0; i < catchUpRounds && !r.failed(); i++ {
			if err := r.round(fmt.Sprint(foreignPrefix, i)); err != nil {
				r.fail("P12: a call fails while a follower catches up: %v", err)
			}
		}
		r.etcd.close()
		if err := r.readLoadedHistory(); err != nil {
			r.fail("P12: a call fails while a history is loaded: %v", err)
		}
		r.loseClients()
		oneOf(r.rng, r.renewWithWrites, r.outlastOutage)()
		oneOf(r.rng, r.abandonWrites, r.abandonWrites, r.renewLate)()
		r.converges()
	})
}

// round cuts off a follower that has watches, a pending write and new sessions, until it needs a
// snapshot. It uses the nodes below root.
func (r *catchUpRun) round(root string) error {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	n := r.anyFollower()
	var err error
	if r.writer, err = r.logInAt(ctx, r.leader); err != nil {
		return err
	}
	defer closeClient(r.writer)
	resident, err := r.dialAt(ctx, n, 2*sessionTimeout)
	if err != nil {
		return err
	}
	defer closeClient(resident)
	watches, err := setWatches(ctx, resident, root)
	if err != nil {
		return err
	}
	var persistent []*checkedWatch
	if !r.oneIn(3) { // a connection with these usually closes, so that they resume from the snapshot's history
		all, err := r.addWatch(ctx, resident, "/", true)
		if err != nil {
			return err
		}
		go all.follow()
		if persistent, err = r.watchEach(ctx, resident, watches, r.truth.st.Zxid()); err != nil {
			return err
		}
	}
	streams := newGroup()
	defer streams.stop()
	for range catchUpStreams {
		streams.run(func(ctx context.Context) { r.etcd.watchAt(ctx, n) })
		streams.run(r.etcd.contend)
	}
	r.callEtcd(ctx, n)
	streams.run(func(ctx context.Context) { r.readWhileLoading(ctx, n) })
	revocation, err := r.prepareRevocation(ctx, n)
	if err != nil {
		return err
	}
	shared, err := r.shareSession(ctx, n, root+"-shared")
	if err != nil {
		return err
	}
	defer shared.first.Detach()

	attempt := r.model.sessions[resident.Session().ID].attempt
	before := r.truth.st.Zxid()
	written, abandoned := make(chan error, 1), false
	loaded, err := r.leaveBehind(ctx, n, func() error {
		if _, _, err := r.writer.Create(ctx, namespaceRoot+root, nil); err != nil { // reads at n now wait
			return err
		}
		if r.oneIn(3) {
			streams.run(func(ctx context.Context) { r.readBeforeWrite(ctx, resident, root) })
			time.Sleep(wireDelay)
		}
		go func() { written <- r.writeOnce(ctx, resident, root) }()
		shared.startWrite(ctx)
		r.readBehind(streams, n)
		abandoned = r.abandonSession(ctx, n)
		r.callEtcd(ctx, r.leader)
		return errors.Join(shared.move(ctx), revocation.revoke(ctx), watches.change(ctx, r.writer))
	})
	if err != nil {
		return err
	}
	if err := <-written; err != nil {
		return err
	}
	shared.check()
	revocation.check(ctx)
	resumed, err := r.watchEach(ctx, resident, watches, before)
	if err != nil {
		return err
	}
	r.readCurrent(ctx, resident) // events precede its response
	for _, w := range slices.Concat(persistent, resumed) {
		w.finish()
		if loaded && w.events == 0 && w.through > before {
			r.count("quiet watch outlasts a snapshot")
		}
	}
	fired := watches.check(r.world)
	if s := r.model.sessions[resident.Session().ID]; loaded && s != nil && s.attempt == attempt {
		r.count("session outlasts a snapshot")
		r.result.Counts["watch fired by a snapshot"] += fired
	}
	if loaded && abandoned {
		r.count("session abandoned in a snapshot")
	}
	r.expiresAbandoned(n, resident.Session().ID)
	if err := r.resumeAt(ctx, n, oneOf(r.rng, root, namespaceRoot+root), before); err != nil {
		return err
	}
	return errors.Join(
		r.overlapReads(ctx, resident, root), r.readBehindWrite(ctx, resident, root),
		r.tearEvents(ctx, n, root), r.loseSharedWrite(ctx, n, root+"-lost"))
}

// readBehind starts the reads without a session that n, which is behind, must not serve yet.
func (r *catchUpRun) readBehind(reads *group, n *node) {
	reads.run(func(ctx context.Context) { r.backUp(ctx, n) })
	reads.run(func(ctx context.Context) { r.etcd.watchAt(ctx, n) })
	for range catchUpStreams {
		reads.run(func(ctx context.Context) { r.etcd.call(ctx, n, r.etcd.drawRead()) })
	}
}

// readWhileLoading makes reads that need no barrier while n loads a snapshot, for which it may have
// freed its tree.
func (r *catchUpRun) readWhileLoading(ctx context.Context, n *node) {
	c, err := r.dialStale(ctx, "client", n, client.Secret{})
	if err != nil {
		return
	}
	defer c.Detach()
	if r.await(ctx, loading) != n {
		return
	}
	var reading sync.WaitGroup
	defer reading.Wait()
	for range catchUpStreams {
		all := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Serializable: true}
		reading.Go(func() { r.checkStale(ctx, c, n) })
		reading.Go(func() { r.etcd.call(ctx, n, all) })
	}
}

// overlapReads starts a read after each write to path, on one connection to a follower that learns of
// commits late. Each read then needs a later barrier than those that are in flight.
func (r *catchUpRun) overlapReads(ctx context.Context, c *client.Client, path string) error {
	defer r.delayTo(r.nodes[c.Session().Server-1], lateDelay)()
	var reading sync.WaitGroup
	defer reading.Wait()
	pending := 0
	for range catchUpRequests {
		if _, err := r.writer.Set(ctx, path, nil); err != nil {
			return err
		}
		if pending > 0 {
			r.count("reads overlap on a connection")
		}
		pending++
		reading.Go(func() {
			r.readCurrent(ctx, c)
			pending--
		})
	}
	return nil
}

// readBehindWrite queues a read behind its connection's write, on a follower that learns of commits
// late. The read must also see another client's write that committed after that one.
func (r *catchUpRun) readBehindWrite(ctx context.Context, c *client.Client, path string) error {
	defer r.delayTo(r.nodes[c.Session().Server-1], 2*lateDelay)()
	written := make(chan error, 1)
	go func() {
		_, err := c.Set(ctx, path, nil)
		written <- err
	}()
	time.Sleep(r.commitTime() + 2*wireDelay)
	_, err := r.writer.Set(ctx, path, nil)
	if len(written) == 0 {
		r.count("read behind a pending write")
	}
	r.readCurrent(ctx, c)
	return errors.Join(err, <-written)
}

// watchEach sets a persistent watch of either mode on each of nodes.
func (r *catchUpRun) watchEach(ctx context.Context, c *client.Client, nodes watchedNodes, since client.Zxid) (all []*checkedWatch, _ error) {
	for _, n := range nodes {
		w, err := r.resumeWatch(ctx, c, n.path, r.oneIn(2), since)
		if err != nil {
			return nil, err
		}
		all = append(all, w)
	}
	return all, nil
}

func (r *catchUpRun) dialAt(ctx context.Context, n *node, timeout time.Duration) (*client.Client, error) {
	return r.dial(ctx, "client", client.Config{Servers: []string{r.clientAddr(n.slot)}, SessionTimeout: timeout})
}

func (r *catchUpRun) logInAt(ctx context.Context, n *node) (*client.Client, error) {
	return r.dial(ctx, "operator", client.Config{
		Servers: []string{r.clientAddr(n.slot)}, SessionTimeout: 2 * sessionTimeout,
		User: superUser, Password: client.NewSecret(superPassword), InsecureLogin: true,
	})
}

func (r *catchUpRun) callEtcd(ctx context.Context, n *node) {
	for range catchUpRequests {
		r.etcd.call(ctx, n, r.etcd.draw())
	}
}

// leaveBehind calls meanwhile while n receives no entries, and waits until n has caught up. It
// reports whether that took a snapshot.
func (r *catchUpRun) leaveBehind(ctx context.Context, n *node, meanwhile func() error) (loaded bool, err error) {
	before := n.loads
	unblock := r.block(n)
	err = meanwhile()
	r.compactPast(ctx, n)
	unblock()
	if r.oneIn(2) {
		steady := sync.OnceFunc(n.stutter())
		defer steady()
		defer time.AfterFunc(sessionTimeout/2, steady).Stop() // or the sessions at n could expire
	}
	r.settle()
	return n.loads > before, err
}

// readBeforeWrite checks that a read does not see the write that follows it on its connection. If the
// client has to resend the read on another connection, it may.
func (r *catchUpRun) readBeforeWrite(ctx context.Context, c *client.Client, path string) {
	n, s := r.nodes[c.Session().Server-1], r.model.sessions[c.Session().ID]
	loads, attempt := n.loads, s.attempt
	switch node, err := c.Get(ctx, path); {
	case err != nil:
	case node.Stat.Version != 0 && s.attempt == attempt:
		r.fail("P1: a read of %s sees the write that its session sent later", path)
	case n.loads > loads:
		r.count("read before a write in a snapshot")
	}
}

// writeOnce makes the first write to a node through a follower that is cut off.
func (r *catchUpRun) writeOnce(ctx context.Context, c *client.Client, path string) error {
	n := r.nodes[c.Session().Server-1]
	loads, missed := n.loads, false
	defer r.truth.observe(func(s *step) {
		if len(s.changes) > 0 && s.changes[0].Path == path && n.unreachable > 0 {
			missed = true
		}
	})()
	stat, err := c.Set(ctx, path, nil)
	if err == nil && missed && n.loads > loads {
		r.count("write applied in a snapshot")
	}
	if decided := r.truth.st.Tree().Get(path).Stat(); err == nil && (stat.Version != 1 || decided.Version != 1) {
		r.fail("P3: %s has version %d after its only write was acknowledged as version %d", path, decided.Version, stat.Version)
	}
	return err
}

// abandonSession asks n for a session, and leaves before n can learn that it was opened.
func (r *catchUpRun) abandonSession(ctx context.Context, n *node) (opened bool) {
	ctx, cancel := context.WithTimeout(ctx, 10*wireDelay+4*r.commitTime())
	defer cancel()
	before := len(r.model.sessions)
	if c, err := r.dialAt(ctx, n, abandonedTimeout); err == nil {
		c.Detach()
		return false
	}
	return len(r.model.sessions) > before
}

// expiresAbandoned checks that n times the sessions that it knows only from a snapshot. The
// resident's session keeps n's lease from ending, which would expire them too.
func (r *catchUpRun) expiresAbandoned(n *node, resident session.ID) {
	r.eventually(fmt.Sprintf("server %d keeps a session without a client", n.id), func(context.Context) bool {
		for id, s := range r.model.sessions {
			if s.server == session.Server(n.id) && id != resident {
				return false
			}
		}
		return true
	})
}
