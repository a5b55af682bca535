package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/server"
)

// loseQuorum ends a healthy cluster in the middle of writes, and recovers it from one member as
// coxswain members recover does.
func (s *servers) loseQuorum() {
	if !s.eventually("a member has not saved a new member's address", s.addressesSaved) {
		return
	}
	written := s.crashUnderWrites()
	n := oneOf(s.rng, s.members()...)
	st := s.recoverData(n)
	if st == nil {
		return
	}
	for _, w := range written {
		if w.index > s.raft.Last(n.id) {
			break
		}
		if w.index > s.raft.Commit(n.id) {
			s.count("survivor has writes past its commit index")
		}
		if st.Tree().Get(w.path) == nil {
			s.fail("B3: %s is lost in a recovery from server %d, which has synced its entry %d", w.path, n.id, w.index)
		}
	}
	r := s.recovered(n, st)
	if !r.settle() {
		return
	}
	s.note("recovered from a survivor", n.id)
	if st.Zxid() <= s.truth.st.Zxid() {
		s.fail("B3: a recovered cluster is at transaction %d, although the old one has issued %d", st.Zxid(), s.truth.st.Zxid())
	}
	r.converges()
	others := slices.DeleteFunc(s.members(), func(other *node) bool { return other == n })
	if len(others) > 0 {
		r.refuses(r.nodes[oneOf(s.rng, others...).id-1])
	}
}

// addressesSaved reports whether each member could reach any survivor after a restart. A lost
// membership query delays that by a timeout, which the faults may have raised to many seconds.
func (s *servers) addressesSaved(context.Context) bool {
	for _, n := range s.members() {
		saved, _ := os.ReadFile(filepath.Join(n.dataDir(), "addresses.json")) // absent until it has an entry
		for _, other := range s.members() {
			if other.joins && other != n && !bytes.Contains(saved, []byte(other.raftAddr())) {
				return false
			}
		}
	}
	return true
}

// A decidedWrite is the creation of a node by the log entry at index.
type decidedWrite struct {
	path  string
	index uint64
}

// crashUnderWrites stops all servers just after a write, and returns the decided ones in order.
func (s *servers) crashUnderWrites() (written []decidedWrite) {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	c, err := s.dial(ctx, "operator", client.Config{SessionTimeout: sessionTimeout})
	if err != nil {
		s.fail("P12: a session cannot be opened without faults: %v", err)
		return nil
	}
	defer c.Detach()
	defer s.truth.observe(func(step *step) {
		for _, change := range step.changes {
			if change.Old == nil {
				written = append(written, decidedWrite{change.Path, s.ledger.commands[len(s.ledger.commands)-1].Index})
			}
		}
	})()
	writing := newGroup()
	defer writing.stop()
	writing.run(func(ctx context.Context) {
		for i := 0; ctx.Err() == nil; i++ {
			_, _, _ = c.Create(ctx, fmt.Sprint(foreignPrefix, "last-", i), nil) // the truth has the outcome
		}
	})
	for writes := 1 + s.rng.IntN(5); len(written) < writes && ctx.Err() == nil; {
		s.await(ctx, applied)
	}
	time.Sleep(s.about(s.commitTime()))
	crash := oneOf(s.rng, (*node).kill, (*node).losePower)
	for _, n := range s.present() {
		crash(n)
	}
	return written
}

// recoverData converts the data of a stopped member, and returns the state that it must begin with,
// or nil if the run has failed.
func (s *servers) recoverData(n *node) *state.State {
	survivor, err := server.OpenSurvivor(n.dataDir(), zerolog.Nop())
	if err != nil {
		s.fail("B3: server %d cannot be recovered: %v", n.id, err)
		return nil
	}
	var file bytes.Buffer
	_, backupErr := survivor.Backup(context.Background(), &file, "")
	_, recoverErr := survivor.Recover()
	_, st, readErr := backup.ReadState(&file)
	err = errors.Join(backupErr, recoverErr, readErr, survivor.Close())
	if err == nil {
		err = st.Refound()
	}
	if err != nil {
		s.fail("B3: server %d cannot be recovered: %v", n.id, err)
		return nil
	}
	return st
}

// recovered moves all data directories to a new cluster, whose only member is survivor.
func (s *servers) recovered(survivor *node, st *state.State) *servers {
	r := newServers(s.newCluster("recovered-"), st)
	r.restored, r.founders = true, s.founders
	for _, old := range s.nodes {
		n := r.newNode(old.joins)
		n.member, n.retired = true, old != survivor
		if err := errors.Join(os.Remove(n.dataDir()), os.Rename(old.dataDir(), n.dataDir())); err != nil {
			panic(err)
		}
		n.mount()
	}
	return r
}

// refuses starts a member that a recovery has left behind.
func (s *servers) refuses(n *node) {
	n.retired, n.tampered, n.slot = false, true, s.freeSlot()
	n.start()
	if s.eventually(fmt.Sprintf("server %d runs beside the cluster that was recovered without it", n.id), func(context.Context) bool { return n.running == nil }) {
		s.count("former member refused")
	}
	n.retire()
}
