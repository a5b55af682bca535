package simulation

import (
	"errors"
	"os"
	"slices"
	"time"
)

// This file has the trials of V2.

// lostData starts a member on an empty disk.
func (r *logRun) lostData(spare *node) {
	r.stopAndMayTransfer(spare)
	r.tamper(spare, r.oneIn(2), func() error { return nil })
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

// tamper replaces a stopped member's data. It has then forgotten its promises, and must refuse to start.
// If stall is set, the peers' heartbeats come before their responses to its queries.
func (r *logRun) tamper(n *node, stall bool, replace func() error) {
	if r.failed() {
		return
	}
	if stall {
		time.AfterFunc(2*faultLasts, r.partition(paths(hosts(n), hosts(r.present()...))...))
	}
	if err := errors.Join(os.RemoveAll(n.dataDir()), replace()); err != nil {
		panic(err)
	}
	n.tampered = true
	r.raft.Lost(n.id)
	n.mount()
	n.start()
	for deadline := time.Now().Add(5 * time.Second); n.running != nil && !r.failed(); time.Sleep(pollEvery) {
		if n.running.ready || time.Now().After(deadline) {
			r.fail("V2: server %d runs on lost or outdated data", n.id)
		}
	}
	n.retire()
	r.leave(n)
}
