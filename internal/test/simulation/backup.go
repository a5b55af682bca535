package simulation

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/znode"
)

// keepBackups takes backups until ctx is done, and returns the last one that succeeded.
func (s *servers) keepBackups(ctx context.Context) (last []byte) {
	for wait(ctx, s.about(backupEvery)) {
		if taken := s.backUp(ctx, s.anyNode()); taken != nil {
			last = taken
		}
	}
	return last
}

// backUp checks that a backup is a state of the cluster from no earlier than the call. It returns
// nil if the server fails to make one.
func (s *servers) backUp(ctx context.Context, n *node) []byte {
	decided, file := len(s.truth.digests), new(slowFile)
	if n.do(func(in *instance) error { return serverOf(in).Backup(ctx, file) }) != nil {
		return nil
	}
	s.count("backups")
	_, st, err := backup.ReadState(bytes.NewReader(file.content))
	if err != nil {
		s.fail("B1: a backup of server %d cannot be read: %v", n.id, err)
		return nil
	}
	if !slices.Contains(s.truth.digests[decided-1:], st.Digest()) {
		s.fail("B1: the backup of server %d, at transaction %d, is not a state since it was requested", n.id, st.Zxid())
	}
	return file.content
}

// slowFile lets the state change while a backup is written.
type slowFile struct{ content []byte }

func (f *slowFile) Write(p []byte) (int, error) {
	time.Sleep(snapshotTime)
	f.content = append(f.content, p...)
	return len(p), nil
}

// restore starts a new cluster from a backup of s, and checks what it begins with. It returns nil
// if the run has failed.
func (s *servers) restore(file []byte) *servers {
	_, st, err := backup.ReadState(bytes.NewReader(file))
	if err != nil {
		s.fail("B1: a healthy cluster has no backup to restore: %v", err)
		return nil
	}
	want := imageOf(st.Tree(), "/").restored(st)
	if err := st.Refound(); err != nil {
		s.fail("B2: %v", err)
		return nil
	}
	r := newServers(s.newCluster("restored-"), st)
	r.restored = true
	r.enlist(oneOf(s.rng, 1, 1, 3))
	for _, n := range r.nodes {
		if _, err := server.Restore(r.config(n), bytes.NewReader(file)); err != nil {
			s.fail("B2: %v", err)
			return nil
		}
		n.mount()
	}
	if got := imageOf(st.Tree(), "/").withoutLeases(); !maps.Equal(got, want) || st.Sessions().Len() > 0 {
		s.fail("B2: a restored cluster has %d sessions and differs from its backup: %s", st.Sessions().Len(), got.difference(want))
	}
	issued := s.truth.st.Zxid()
	r.foreign = int64(issued)
	if !r.settle() {
		return nil
	}
	s.note("restored")
	for n := range walk(st.Tree(), "/") {
		if n.Kind() == znode.TTL && n.Stat().Czxid <= issued {
			s.fail("M7: the restored lease %s keeps czxid %d", n.Path(), n.Stat().Czxid)
		}
	}
	if !s.mayFollow(issued, st.Zxid()) || st.Cluster() == s.truth.st.Cluster() {
		s.fail("B2: cluster %v is restored as %v at transaction %d, although it has issued %d", s.truth.st.Cluster(), st.Cluster(), st.Zxid(), issued)
	}
	return r
}
