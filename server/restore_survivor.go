package server

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// Survivor is the data directory of a stopped server whose cluster has permanently lost its quorum.
type Survivor struct {
	ID     uint64
	Others []uint64 // the other servers of the cluster
	// The last log entry. The most complete survivor has the highest term, then the highest index.
	Term, Index uint64
	Zxid        znode.Zxid
	Newest      time.Time // when the last entry was proposed; zero if none follows the snapshot
	Nodes       int64
	Sessions    int
	Level       state.Level

	directory *consensus.Survivor
	state     *state.State
}

// OpenSurvivor reads a data directory and locks it until [Survivor.Close]. Opening the directory
// does not affect a server that is started from it later.
func OpenSurvivor(dataDir string, log zerolog.Logger) (*Survivor, error) {
	m := &stoppedMachine{state: state.New()}
	directory, err := consensus.OpenSurvivor(dataDir, log, m)
	if err != nil {
		return nil, err
	}
	if m.unsupported != "" {
		return nil, errors.Join(errors.New(m.unsupported), directory.Close())
	}
	s := &Survivor{
		ID: directory.Replica, Others: directory.Others, Term: directory.Term, Index: directory.Index,
		Zxid: m.state.Zxid(), Nodes: m.state.Tree().Len(), Sessions: m.state.Sessions().Len(), Level: m.state.Level(),
		directory: directory, state: m.state,
	}
	if m.newestMS > 0 {
		s.Newest = time.UnixMilli(m.newestMS)
	}
	return s, nil
}

// Voters returns the latest known Raft addresses of the cluster's voters.
func (s *Survivor) Voters() map[uint64]string { return s.directory.Voters() }

// Census queries the other voters, using this server's Raft certificate if it has one.
func (s *Survivor) Census(ctx context.Context, files consensus.TLSFiles) consensus.Census {
	return s.directory.Census(ctx, files)
}

// Rights returns the server's users and roles.
func (s *Survivor) Rights() *state.Rights { return s.state.Rights() }

// FindSequential returns the path of a node whose children's sequence numbers could repeat, or "".
func (s *Survivor) FindSequential() string { return s.state.FindSequential("/") }

// Counter returns the sequence counter of the node at path, or 0 if it does not exist.
func (s *Survivor) Counter(path string) int64 {
	if n := s.state.Tree().Get(path); n != nil {
		return n.Created()
	}
	return 0
}

// SkipCounters advances versions and sequence counters by gap, so that the recovered cluster does
// not reuse values that lost writes may have issued.
func (s *Survivor) SkipCounters(gap int64) { s.state.SkipCounters("/", gap) }

// Recover converts the directory to a new single-server cluster, treating sessions and zxids as
// [Restore] does. It keeps the old log and returns its path. Call it only once.
func (s *Survivor) Recover() (oldLog string, err error) {
	beginning, err := refound(s.state)
	if err != nil {
		return "", err
	}
	// refound derives the log position from the zxid. If the server was restored and has not run
	// since, the zxid has barely moved, so that position may not be beyond the end of the old log.
	beginning.Index, beginning.Term = max(beginning.Index, s.Index+1), max(beginning.Term, s.Term+1)
	return s.directory.Found(beginning)
}

// Backup is like [Server.Backup]. The backup may lack acknowledged writes unless Others is empty.
// It must not be called after Recover.
func (s *Survivor) Backup(ctx context.Context, w io.Writer, release string) (backup.Header, error) {
	snapshot := s.state.Snapshot()
	defer snapshot.Close()
	header := headerOf(snapshot, s.ID, release)
	out, err := backup.NewWriter(w, header)
	if err != nil {
		return header, err
	}
	if err := snapshot.WriteTo(out, new(sync.Mutex), ctx.Done()); err != nil {
		return header, err
	}
	return header, out.Close()
}

// Close unlocks the directory.
func (s *Survivor) Close() error { return s.directory.Close() }

// stoppedMachine implements consensus.Machine for a stopped server.
type stoppedMachine struct {
	state    *state.State
	newestMS int64 // wall clock of the newest entry
	// unsupported is why this release cannot apply the log; empty if it can.
	unsupported string
}

func (m *stoppedMachine) Apply(entries []consensus.Entry) {
	for _, e := range entries {
		header, commands := m.state.Begin(e.Cmd)
		for range commands {
			for _, e := range m.state.Step() {
				if e.Kind == state.Unsupported {
					m.unsupported = e.Detail
				}
			}
		}
		m.newestMS = max(m.newestMS, header.TimeMS)
	}
}

func (m *stoppedMachine) Recover(r io.Reader) error {
	st, err := state.Restore(r)
	if err == nil {
		m.state = st
	}
	return err
}

func (m *stoppedMachine) NewestBoot(id uint64) uint64 {
	return uint64(m.state.Sessions().NewestBoot(session.Server(id)))
}

func (m *stoppedMachine) Snapshot() (consensus.Snapshot, error) { return nil, errors.ErrUnsupported }
