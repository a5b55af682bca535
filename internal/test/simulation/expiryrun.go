package simulation

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
	"github.com/coxswain-io/coxswain/session"
)

// A Pace is the speed of a cluster's links and disks. Each sync varies by half of its time.
type Pace struct{ RTT, Sync time.Duration }

// The ends of the supported range.
var (
	SlowLinks = Pace{250 * time.Millisecond, time.Millisecond}
	SlowDisks = Pace{time.Millisecond, 400 * time.Millisecond}
)

var paces = []Pace{SlowLinks, SlowDisks, {80 * time.Millisecond, 20 * time.Millisecond}, {time.Millisecond, time.Millisecond}}

// A bound limits how late something expires.
type bound struct {
	fixed   time.Duration
	commits int
}

// at returns the bound at pace p. A commit may have to wait for the sync of the previous one.
func (b bound) at(p Pace) time.Duration { return b.fixed + time.Duration(b.commits)*(p.RTT+2*p.Sync) }

// These bounds are at least as strict as those of docs/guarantees.md. The manual allows TTLs two
// more commits, for a slow disk that is also busy.
var (
	sessionBound   = bound{500 * time.Millisecond, 3}
	orphanBound    = bound{7 * time.Second, 8}        // of a session whose server has died with it
	shortTTLBound  = bound{700 * time.Millisecond, 3} // plus the slack that a timed reap cannot skip
	clockBound     = bound{2 * time.Second, 4}        // of all else that the cluster clock times
	containerBound = bound{1200 * time.Millisecond, 3}
)

// expiryRun checks U1 to U3 on a cluster that is slow, but has no random faults. The session model
// checks meanwhile that nothing expires early.
type expiryRun struct {
	*servers
	pace    Pace
	ctx     context.Context
	changed map[string]time.Time     // when each path was last written or deleted
	slack   map[string]session.Clock // the cluster clock's slack at that time
}

// newExpiryRun starts three servers and lets them adapt to p. It returns nil if that fails.
func newExpiryRun(ctx context.Context, c *cluster, p Pace) *expiryRun {
	r := &expiryRun{
		servers: newServers(c, state.New()), pace: p, ctx: ctx,
		changed: map[string]time.Time{}, slack: map[string]session.Clock{},
	}
	if !c.found(3) || !r.prepare(state.LevelNewest) {
		return nil
	}
	r.truth.observe(func(s *step) {
		for _, change := range s.changes {
			r.changed[change.Path] = time.Now()
			r.slack[change.Path] = r.truth.st.Sessions().Slack()
		}
	})
	c.syncTime, c.peerDelay = p.Sync, p.RTT/2
	c.peers.SetSteady(true)
	c.peers.SetDelay(c.peerDelay)
	r.at(r.anyNode(), 2*healthyWithin, func(*client.Client) { time.Sleep(adaptWithin) })
	return r
}

// RunExpiry checks an upper bound for each kind of expiry. Consecutive seeds take turns at the paces.
// See [RunServers] for the requirements.
func RunExpiry(t *testing.T, cfg Config) *Result {
	return simulate(t, cfg, func(t *testing.T, c *cluster) {
		c.snapshotEntries, c.logFileBytes = expirySnapshotEntries, expiryLogFileBytes
		r := newExpiryRun(t.Context(), c, paces[cfg.Seed%uint64(len(paces))])
		if r == nil {
			return
		}
		var running sync.WaitGroup
		for _, check := range []func(){r.expireTTL, r.expireLease, r.expireContainers, r.expireKey, r.expireSessions} {
			running.Go(func() {
				time.Sleep(r.about(time.Second))
				check()
			})
		}
		running.Wait()
		r.expireOrphans()
		if !r.failed() { // otherwise a server is still down, and a second kill would hang the run
			r.expireAfterElection()
		}
	})
}

// RunLongTTL checks that lateness does not grow with a TTL, which must outlast a tombstone.
func RunLongTTL(t *testing.T, cfg Config, p Pace, ttl time.Duration) *Result {
	cfg.Extra = ttl
	return simulate(t, cfg, func(t *testing.T, c *cluster) {
		c.snapshotEntries, c.logFileBytes = expirySnapshotEntries, expiryLogFileBytes
		if p == SlowDisks {
			// Each new log file or snapshot can stall writes, and thus the clock, for seconds.
			// Those pauses add up, so the bound applies to the intervals that we ship.
			c.snapshotEntries, c.logFileBytes = 0, shippedLogFileBytes
		}
		r := newExpiryRun(t.Context(), c, p)
		if r == nil {
			return
		}
		r.at(r.anyNode(), expiryTimeout, func(c *client.Client) {
			r.create(c, "/long", client.TTL(ttl))
			r.create(c, "/held", client.Ephemeral())
			c.Detach()
		})
		r.awaitDeletion("session", "/held", time.Now().Add(expiryTimeout), sessionBound)
		dropped := func() bool { return r.truth.st.Sessions().Tombstones() == 0 }
		r.awaitExpiry("tombstone", dropped, time.Now().Add(tombstoneRetention), clockBound)
		due := r.changed["/long"].Add(ttl)
		r.at(r.leader, expiryTimeout, r.overwriteMarks)
		r.awaitDeletion("long TTL", "/long", due, bound{fixed: min(clockBound.at(p), longTTLLateMax)})
	})
}

// RunLongTTLWithStalls is like [RunLongTTL] on slow disks that often start a log file or a snapshot.
// Holders cannot renew while that stalls writes, so each stall may extend the TTL by a bounded time.
func RunLongTTLWithStalls(t *testing.T, cfg Config, ttl time.Duration) *Result {
	cfg.Extra = ttl
	return simulate(t, cfg, func(t *testing.T, c *cluster) {
		c.snapshotEntries, c.logFileBytes = expirySnapshotEntries, expiryLogFileBytes
		r := newExpiryRun(t.Context(), c, SlowDisks)
		if r == nil {
			return
		}
		r.at(r.anyNode(), expiryTimeout, func(c *client.Client) { r.create(c, "/long", client.TTL(ttl)) })
		var excused time.Duration
		applied := time.Now()
		r.truth.observe(func(*step) {
			if pause := time.Since(applied); pause > stallMin {
				r.note("write stall", uint64(pause.Milliseconds()))
				excused += min(pause-usualPause, stallLossMax)
			}
			applied = time.Now()
		})
		due := r.changed["/long"].Add(ttl)
		r.at(r.leader, expiryTimeout, r.overwriteMarks)
		time.Sleep(time.Until(due))
		if excused == 0 {
			r.fail("no write has stalled, so this run checks nothing about stalls")
		}
		r.awaitDeletion("long TTL", "/long", due, bound{fixed: longTTLLateMax + excused})
	})
}

// overwriteMarks writes until the leader has forgotten when it applied any earlier transaction.
func (r *expiryRun) overwriteMarks(c *client.Client) {
	for range overlay.ReaperMarks {
		r.create(c, "/written-", client.Sequential())
		time.Sleep(2 * pollEvery)
	}
}

func (r *expiryRun) ok(err error) bool {
	if err != nil {
		r.fail("U3: a call fails at %+v: %v", r.pace, err)
	}
	return err == nil
}

// at calls f with a session at n.
func (r *expiryRun) at(n *node, timeout time.Duration, f func(*client.Client)) {
	c, err := r.dial(r.ctx, "client", client.Config{Servers: []string{r.clientAddr(n.slot)}, SessionTimeout: timeout})
	if r.ok(err) {
		f(c)
		_ = c.Close(r.ctx) // f may have detached it
	}
}

func (r *expiryRun) create(c *client.Client, path string, options ...client.CreateOption) {
	_, _, err := c.Create(r.ctx, path, nil, options...)
	r.ok(err)
}

// awaitExpiry waits for gone, and fails the run if that takes longer than b after due.
func (r *expiryRun) awaitExpiry(what string, gone func() bool, due time.Time, b bound) {
	for !gone() && !r.failed() && time.Since(due) < healthyWithin {
		time.Sleep(pollEvery)
	}
	late := max(time.Since(due), 0)
	if late > b.at(r.pace) {
		r.fail("U1: %s: at least %v late at %+v; the bound is %v", what, late, r.pace, b.at(r.pace))
	}
	r.note(what+" timed", uint64(late.Milliseconds()))
}

func (r *expiryRun) awaitDeletion(what, path string, due time.Time, b bound) {
	r.awaitExpiry(what, func() bool { return r.truth.st.Tree().Get(path) == nil }, due, b)
}

// renewAndAbandon calls write as late as is on time, once per TTL, and then lets path expire.
func (r *expiryRun) renewAndAbandon(what, path string, ttl time.Duration, write func(first bool) error) {
	for i := range expiryRenewals {
		next := time.Now().Add(ttl)
		if err := write(i == 0); err != nil || r.truth.st.Tree().Get(path) == nil {
			r.fail("U2: %s: lost at %+v, although it was renewed every %v: %v", what, r.pace, ttl, err)
			return
		}
		time.Sleep(time.Until(next))
	}
	const skipped = 2 * time.Second // by a timed reap
	slack := time.Duration(r.slack[path]) * time.Millisecond
	late := min(shortTTLBound.at(r.pace)+max(0, slack-skipped), clockBound.at(r.pace))
	r.awaitDeletion(what, path, r.changed[path].Add(ttl), bound{fixed: late})
}

func (r *expiryRun) expireTTL() {
	r.at(r.anyNode(), expiryTimeout, func(c *client.Client) {
		r.renewAndAbandon("TTL node", "/ttl", shortTTLMax, func(first bool) (err error) {
			if first {
				_, _, err = c.Create(r.ctx, "/ttl", nil, client.TTL(shortTTLMax))
			} else {
				_, err = c.Set(r.ctx, "/ttl", nil)
			}
			return err
		})
	})
}

func (r *expiryRun) expireLease() {
	const id = 1
	etcd := r.newEtcdClient()
	defer etcd.close()
	n := r.anyNode()
	r.renewAndAbandon("etcd lease", etcdSpace.Lease(id), shortTTLMax, func(first bool) error {
		if first {
			return etcd.callUntil(r.ctx, n, &pb.LeaseGrantRequest{ID: id, TTL: int64(shortTTLMax.Seconds())})
		}
		return etcd.callUntil(r.ctx, n, &pb.LeaseKeepAliveRequest{ID: id})
	})
}

func (r *expiryRun) expireContainers() {
	const leaf = "/containers/a/b/c/leaf"
	r.at(r.anyNode(), expiryTimeout, func(c *client.Client) {
		r.create(c, leaf, client.ContainerParents())
		r.ok(c.Delete(r.ctx, leaf))
		r.awaitDeletion("container", "/containers", r.changed[leaf], containerBound)
	})
}

func (r *expiryRun) expireKey() {
	r.at(r.anyNode(), expiryTimeout, func(c *client.Client) {
		keyed := client.WithIdempotencyKey(r.ctx, "key")
		_, _, err := c.Create(keyed, "/keyed", nil)
		r.ok(err)
		time.Sleep(time.Until(r.changed["/keyed"].Add(overlay.KeyRetention + clockBound.at(r.pace))))
		if err := c.Delete(keyed, "/keyed"); err != nil {
			r.fail("U1: an idempotency key is still retained at %+v: %v", r.pace, err)
		}
	})
}

// abandonSessions opens sessions at n, and abandons them at the same moment. Some have more nodes than
// one step of expiry deletes. It returns a function that reports whether those are all gone.
func (r *expiryRun) abandonSessions(n *node, root string) (gone func() bool) {
	var opening, running sync.WaitGroup
	opening.Add(expirySessions)
	for i := range expirySessions {
		nodes := oneOf(r.rng, 1, overlay.ExpireNodes-1, overlay.ExpireNodes, 3*overlay.ExpireNodes)
		opened := sync.OnceFunc(opening.Done)
		running.Go(func() {
			defer opened()
			r.at(n, expiryTimeout, func(c *client.Client) {
				var ops []client.Op
				for j := range nodes {
					ops = append(ops, client.CreateOp(fmt.Sprint(root, "/", i, "-", j), nil, client.Ephemeral(), client.Parents()))
				}
				_, err := c.Multi(r.ctx, ops...)
				r.ok(err)
				opened()
				opening.Wait()
				_, err = c.Get(r.ctx, root, client.AtLevel(client.Session)) // restarts the timeout
				r.ok(err)
				r.model.sample(c)
				c.Detach()
			})
		})
	}
	running.Wait()
	return func() bool { return r.failed() || r.truth.st.Tree().Get(root).Stat().NumChildren == 0 }
}

func (r *expiryRun) expireSessions() {
	gone := r.abandonSessions(r.anyNode(), "/silent")
	b := sessionBound
	b.fixed += expirySessions * expiryStepEvery
	r.awaitExpiry("session", gone, time.Now().Add(expiryTimeout), b)
}

// expireOrphans kills a server together with its clients. A session elsewhere must survive.
func (r *expiryRun) expireOrphans() {
	n := r.anyFollower()
	r.at(r.leader, expiryTimeout, func(survivor *client.Client) {
		alive := survivor.SessionContext()
		gone := r.abandonSessions(n, "/orphans")
		n.kill()
		sessions := r.truth.st.Sessions()
		before := sessions.Len()
		r.awaitExpiry("orphaned session", func() bool { return sessions.Len() < before }, time.Now().Add(expiryTimeout), orphanBound)
		r.awaitExpiry("session backlog", gone, time.Now(), bound{expirySessions * expiryStepEvery, 2 * expirySessions})
		if alive.Err() != nil {
			r.fail("U2: a connected client has lost its holds at %+v: %v", r.pace, context.Cause(alive))
		}
	})
	r.syncTime = time.Millisecond // a start takes dozens of syncs
	r.settle()
	r.syncTime = r.pace.Sync
}

// expireAfterElection lets a TTL run under two leaders, so that only the cluster clock can time it.
func (r *expiryRun) expireAfterElection() {
	const path = "/inherited"
	r.at(r.anyNode(), expiryTimeout, func(c *client.Client) { r.create(c, path, client.TTL(inheritedTTL)) })
	time.Sleep(inheritedTTL / 3)
	old, killed := r.leader, time.Now()
	old.kill()
	r.eventually("no leader is elected", func(context.Context) bool { return r.leader != old })
	b := clockBound
	b.commits += 2 // the step that was lost, and the new term's first entry
	r.awaitDeletion("inherited TTL", path, r.changed[path].Add(inheritedTTL+time.Since(killed)), b)
}
