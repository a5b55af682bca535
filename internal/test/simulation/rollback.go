package simulation

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// This file has the trials of V2.

// lostData starts a member on an empty disk.
func (r *logRun) lostData(spare *node) {
	r.stopAndMayTransfer(spare)
	r.tamper(spare, r.oneIn(2), func() error { return nil })
}

// founderLosesData is like lostData for an initial member, which could found the cluster again. Its
// peers may be replaying their logs.
func (r *logRun) founderLosesData() {
	r.note("founder loses its data")
	n, all := r.anyNode(), r.oneIn(2)
	r.writable()
	n.kill()
	for _, peer := range r.members() {
		if all && peer != n {
			peer.kill()
			peer.start()
		}
	}
	r.tamper(n, r.oneIn(2), func() error { return nil })
}

// oldData starts a member on a copy of its data from before its latest boot.
func (r *logRun) oldData(spare *node) {
	spare.kill()
	restore := spare.copyData()
	if r.settle() && r.writable() {
		r.stopAndMayTransfer(spare)
		r.tamper(spare, r.oneIn(2), restore)
	}
}

// rollbackWithinBoot starts a member on a snapshot of its disk from its latest boot. Only the leader
// that got its later acknowledgements can detect that, so it must be the first peer that responds.
func (r *logRun) rollbackWithinBoot(spare *node) {
	restore := r.outdateCopy(spare)
	if r.stopAndMayTransfer(spare) {
		r.tamper(spare, false, restore)
		return
	}
	unaware := slices.DeleteFunc(r.present(), func(n *node) bool { return n == r.leader })
	defer r.partition(paths(hosts(spare), hosts(unaware...))...)()
	r.tamper(spare, true, restore)
}

// rollbackOfLeader does the same to the leader, whose only promises are its commit indexes. Its
// peers restart first, so they must have saved those.
func (r *logRun) rollbackOfLeader(*node) {
	n := r.leader
	restore := r.outdateCopy(n)
	n.kill()
	for _, peer := range r.members() {
		if peer != n {
			peer.shutDown(false)
			peer.start()
		}
	}
	time.Sleep(faultLasts)
	r.tamper(n, false, restore)
}

// outdateCopy is like copyData, but then makes n promise more than the copy contains.
func (r *logRun) outdateCopy(n *node) (restore func() error) {
	restore = n.copyData()
	if n != r.leader && r.oneIn(2) {
		r.transferTo(r.follower(n)) // the copy then lacks a term too
	}
	r.writable()
	time.Sleep(2 * pollEvery) // writes wait neither for every acknowledgement nor for a heartbeat
	return restore
}

// stopAndMayTransfer kills a follower, and may choose a new leader, which does not know its log.
func (r *logRun) stopAndMayTransfer(n *node) (transferred bool) {
	n.kill()
	return r.oneIn(2) && r.transferTo(r.follower(n))
}

// copyData copies the node's data directory, and returns a function that moves the copy there.
func (n *node) copyData() (restore func() error) {
	saved := n.dataDir() + "-copy"
	if err := os.CopyFS(saved, os.DirFS(n.dataDir())); err != nil {
		panic(err)
	}
	return func() error { return os.Rename(saved, n.dataDir()) }
}

// rollBackJoiner is like rollbackWithinBoot for a restored cluster, whose new members do not know the
// backup that it began with.
func (s *servers) rollBackJoiner() {
	by, n := s.anyNode(), s.newNode(true)
	n.start()
	added := s.eventually("a restored cluster cannot grow", func(ctx context.Context) bool { return s.add(ctx, by, n, true) })
	if !added || !s.settle() {
		return
	}
	restore := n.copyData()
	s.setUp(func(ctx context.Context, c *client.Client) error { return c.Sync(ctx) }) // opening the session writes
	s.settle()
	time.Sleep(2 * pollEvery)
	n.kill()
	s.refusesData(n, false, restore)
	s.count("restored cluster's joiner rolled back")
}

// tamper is like refusesData, and then removes the member.
func (r *logRun) tamper(n *node, stall bool, replace func() error) {
	r.refusesData(n, stall, replace)
	r.leave(n)
}

// refusesData replaces a stopped member's data. It has then forgotten its promises, and must refuse to
// start. If stall is set, it restarts unnoticed, and the peers' heartbeats come before their responses
// to its queries.
func (c *cluster) refusesData(n *node, stall bool, replace func() error) {
	if c.failed() {
		return
	}
	if stall {
		time.AfterFunc(2*faultLasts, c.partition(paths(hosts(n), hosts(c.present()...))...))
	}
	if err := errors.Join(os.RemoveAll(n.dataDir()), replace()); err != nil {
		panic(err)
	}
	n.tampered = true
	c.raft.Lost(n.id)
	n.mount()
	n.start()
	for restarts := 0; stall && restarts < 3; restarts++ {
		time.Sleep(faultLasts / 8)
		n.kill()
		n.start()
	}
	for deadline := time.Now().Add(5 * time.Second); n.running != nil && !c.failed(); time.Sleep(pollEvery) {
		if n.running.ready || time.Now().After(deadline) {
			c.fail("V2: server %d runs on lost or outdated data", n.id)
		}
	}
	n.retire()
}
