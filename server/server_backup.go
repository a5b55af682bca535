package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/internal/service/backup/archive"
	"github.com/coxswain-io/coxswain/server/internal/memlimit"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// The defaults retain one day of backups.
	backupEveryDefault = time.Hour
	backupKeepDefault  = 24

	// backupBarrierTimeout is how long a backup waits for a quorum. It spans many elections.
	backupBarrierTimeout = 10 * time.Second
)

var errBehind = errors.New("no backup: this server cannot reach a quorum, so it may lack acknowledged writes: " +
	"try another server or start the stopped servers. For a safety copy of the nodes that it has, run cox -r export / > FILE")

// Backup writes a consistent backup to w, in the format of package backup. It includes every write
// acknowledged before the call. Writes continue meanwhile and the server retains the old versions
// of changed nodes, so w should not block for long. Backup stops when ctx is done.
func (s *Server) Backup(ctx context.Context, w io.Writer) error {
	passed := make(barrierResult, 1)
	s.raft.Barrier(passed)
	timeout := time.NewTimer(backupBarrierTimeout)
	defer timeout.Stop()
	select {
	case err := <-passed:
		if err != nil {
			return fmt.Errorf("no backup: %w", err)
		}
	case <-timeout.C:
		return errBehind
	case <-ctx.Done():
		return ctx.Err()
	}

	snapshot := s.replica.backupSnapshot()
	if snapshot == nil {
		return errBehind
	}
	defer snapshot.Close()
	used, _ := s.resources.memory.Used()
	out, err := backup.NewWriter(memoryGuard{w, s.resources, used}, headerOf(snapshot.state, uint64(s.me), s.config.Version))
	if err != nil {
		return err
	}
	if err := snapshot.WriteTo(out, ctx.Done()); err != nil {
		return err
	}
	return out.Close()
}

// memoryGuard aborts a backup before the old versions of changed nodes, which the backup retains,
// push the server over its memory limit. It aborts only if memory use has grown since the backup
// began, so a server that is already over its limit can still be backed up.
type memoryGuard struct {
	w io.Writer
	*resources
	usedAtStart uint64
}

var errBackupMemory = errors.New("backup aborted: data changed faster than it was written, and --memory-limit " +
	"is too low to retain the old values; retry with a higher --rate")

func (g memoryGuard) Write(p []byte) (int, error) {
	var replaced bool
	g.replica.read(func(st *store) { replaced = st.emptied })
	used, _ := g.memory.Used()
	switch limit := g.limits.Load().MemoryLimit; {
	case replaced:
		return 0, errBehind
	case memlimit.Critical(used, limit) && used > g.usedAtStart+limit/dropTreeShare:
		return 0, errBackupMemory
	}
	return g.w.Write(p)
}

// headerOf returns the header for a backup taken now.
func headerOf(snapshot *state.Snapshot, server uint64, release string) backup.Header {
	header := backup.Header{
		Zxid: snapshot.Zxid(), Digest: backup.DigestText(snapshot.Digest()), Time: time.Now().UTC().Truncate(time.Second),
		Release: release, Server: server, Cluster: snapshot.Cluster().String(),
	}
	header.Nodes, header.DataBytes, header.Sessions = snapshot.Size()
	return header
}

// newArchive returns the periodic backup archive, or nil if it is disabled.
func (s *Server) newArchive() *archive.Archive {
	if s.config.BackupDir == "" {
		return nil
	}
	return archive.New(archive.Config{
		Dir: s.config.BackupDir, Every: s.config.BackupEvery, Keep: s.config.BackupKeep, Server: uint64(s.me), Write: s.Backup,
		Memo: filepath.Join(s.config.DataDir, "last-backup"),
		Position: func() (cluster string, zxid znode.Zxid) {
			s.replica.read(func(st *store) { cluster, zxid = st.Cluster().String(), st.Zxid() })
			return cluster, zxid
		},
		FreeDisk: s.config.freeDisk, Reserve: s.config.DiskWatermark, Log: s.log,
	})
}

// keepBackups makes periodic backups once the server is ready.
func (s *Server) keepBackups(ctx context.Context) {
	if s.archive == nil {
		return
	}
	// A new cluster has no ID until its level is raised.
	for _, done := range []<-chan struct{}{s.replica.registered, s.replica.raised} {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
	s.archive.Run(ctx)
}

// barrierResult receives the result of a read barrier. It must be buffered.
type barrierResult chan error

func (r barrierResult) BarrierDone(_ bool, err error) { r <- err }
