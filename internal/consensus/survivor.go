package consensus

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/loglines"
)

// entriesBytesMax bounds one read of a survivor's log.
const entriesBytesMax = 16 << 20

// Survivor is the data directory of a stopped replica whose cluster has permanently lost its
// quorum. [Survivor.Found] converts it to a single-server cluster. It is not safe for concurrent
// use.
type Survivor struct {
	Replica uint64
	Others  []uint64 // the other servers that may be members, according to the log
	// Index and Term identify the last log entry. Of several survivors, the most complete one has
	// the highest term, then the highest index.
	Index, Term uint64

	cfg     Config
	dir     *dataDir
	removed map[uint64]bool   // replicas that can never be members
	voters  map[uint64]string // latest known Raft addresses of the voters
}

// ErrNeverStarted is returned by [OpenSurvivor] for a directory that has only been created or restored.
var ErrNeverStarted = errors.New("it never completed its first start, so it has no data of its own; " +
	"if it was restored from a backup, use that backup")

// OpenSurvivor locks a data directory and applies its whole log to m, which must be empty. This
// includes entries not known to be committed, since they may have been acknowledged. The caller
// must close the result.
func OpenSurvivor(dataDirectory string, log zerolog.Logger, m Machine) (_ *Survivor, err error) {
	if _, err := os.Stat(filepath.Join(dataDirectory, identityName)); err != nil {
		return nil, &Refusal{Reason: ReasonIdentity, Detail: fmt.Sprintf("%s is not the data directory of a server that has run", dataDirectory), Err: err}
	}
	dir, err := openDataDir(dataDirectory, disk.NewOSFS())
	if err != nil {
		return nil, err
	}
	s := &Survivor{dir: dir}
	defer func() {
		if err != nil {
			err = errors.Join(err, dir.close())
		}
	}()
	if err := dir.undoFounding(); err != nil {
		return nil, err
	}
	id, err := dir.readIdentity()
	if err != nil {
		return nil, err
	}
	if starting, err := dir.has(startingName); err != nil || starting {
		return nil, &Refusal{Reason: ReasonLog, Detail: fmt.Sprintf("server %d on %s", id.Replica, dir.path), Err: cmp.Or(err, ErrNeverStarted)}
	}
	s.Replica = id.Replica
	s.cfg, err = Config{
		DataDir: dir.path, ReplicaID: id.Replica, RaftAddr: id.RaftAddr, Cluster: id.Cluster, Log: log, InsecureRaft: true,
	}.complete()
	if err != nil {
		return nil, err
	}
	members := newLoggedMembers(id.Members)
	if err := s.read(m, members); err != nil {
		return nil, unreadableLog(s.cfg, err)
	}
	s.Others, s.removed = members.without(s.Replica)
	s.voters = map[uint64]string{}
	for voter := range members.voters {
		s.voters[voter] = members.current[voter]
	}
	// Use the voters' current addresses if they can be read. Ignore errors, because a damaged
	// address file must not prevent a recovery.
	if known, err := dir.readAddresses(id); err == nil {
		for voter := range s.voters {
			s.voters[voter] = cmp.Or(known.Servers[voter].Addr, s.voters[voter])
		}
	}
	return s, nil
}

// read replays the snapshot and the log into m and members.
func (s *Survivor) read(m Machine, members *loggedMembers) (err error) {
	defer recoverStart(s.cfg, &err)
	defer loglines.Attach(s.cfg.Log)()
	hostname, err := ownHostname()
	if err != nil {
		return err
	}
	newest, err := s.cfg.adoptLog(hostname)
	if err != nil {
		return err
	}
	if err := disk.PrepareLog(s.cfg.raftDir(), disk.NewOSFS()); err != nil {
		return err
	}
	host := s.cfg.storeConfig(disk.LogDBFactory(newest, new(disk.DurableIndex)), nil)
	if err := host.Prepare(); err != nil {
		return err
	}
	home := []string{filepath.Join(host.NodeHostDir, hostname, fmt.Sprintf("%020d", s.cfg.deploymentID()))}
	db, err := host.Expert.LogDBFactory.Create(host, nil, home, home)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	snapshot, err := db.GetSnapshot(shardID, s.Replica)
	if err != nil {
		return err
	}
	s.Index, s.Term = snapshot.Index, snapshot.Term
	if snapshot.Index > 0 {
		if err := disk.ReadSnapshot(snapshot.Filepath, m.Recover); err != nil {
			return err
		}
		members.restore(snapshot.Membership)
	}
	log, err := db.ReadRaftState(shardID, s.Replica, snapshot.Index)
	if err != nil && !errors.Is(err, raftio.ErrNoSavedLog) {
		return err
	}
	members.commit = log.State.Commit
	for end := snapshot.Index + log.EntryCount; s.Index < end; {
		entries, _, err := db.IterateEntries(nil, 0, shardID, s.Replica, s.Index+1, end+1, entriesBytesMax)
		if err != nil {
			return err
		}
		if len(entries) == 0 {
			return fmt.Errorf("entry %d is missing, the last one is %d", s.Index+1, end)
		}
		if err := s.apply(m, entries, members); err != nil {
			return err
		}
	}
	return nil
}

func (s *Survivor) apply(m Machine, log []raftpb.Entry, members *loggedMembers) error {
	var entries []Entry
	for _, e := range log {
		s.Index, s.Term = e.Index, e.Term
		switch {
		case e.Type == raftpb.ConfigChangeEntry:
			var change raftpb.ConfigChange
			if err := change.Unmarshal(e.Cmd); err != nil {
				return fmt.Errorf("entry %d: %w", e.Index, err)
			}
			members.apply(e.Index, change)
		case len(e.Cmd) == 0: // a new leader's no-op
		default:
			cmd := e.Cmd
			if e.Type == raftpb.EncodedEntry {
				if cmd[0] != 0 {
					return fmt.Errorf("entry %d is compressed, or of another version: %#x", e.Index, cmd[0])
				}
				cmd = cmd[1:]
			}
			for _, cmd := range commands(cmd) {
				entries = append(entries, Entry{Index: e.Index, Cmd: cmd})
			}
		}
	}
	m.Apply(entries)
	return nil
}

// Found converts the directory to a single-server cluster with initial state b. Other current and
// former members can never rejoin. It keeps the old log in the data directory and returns its path.
func (s *Survivor) Found(b Beginning) (old string, err error) {
	if b.Index <= s.Index || b.Term <= s.Term {
		return "", fmt.Errorf("the new log would begin at entry %d of term %d, and the old one ends at %d of term %d", b.Index, b.Term, s.Index, s.Term)
	}
	b.removed = s.removed
	old = fmt.Sprintf("raft.until-%d-%d", s.Term, s.Index)
	text, err := json.Marshal(founding{old, b.Index})
	if err != nil {
		return "", err
	}
	if err := s.dir.write(foundingName, text); err != nil {
		return "", err
	}
	files := s.dir.fileSystem
	if err := files.Rename(s.dir.raft(), s.dir.file(old)); err != nil {
		return "", err
	}
	if err := errors.Join(files.MkdirAll(s.dir.raft(), 0o700), s.dir.sync()); err != nil {
		return "", err
	}
	if err := s.cfg.beginLog(s.dir, b); err != nil {
		return "", errors.Join(err, s.dir.undoFounding())
	}
	if err := s.dir.recordBeginning(s.cfg, b); err != nil {
		return "", err
	}
	return s.dir.file(old), errors.Join(files.Remove(s.dir.file(foundingName)), s.dir.sync())
}

// Close releases the directory.
func (s *Survivor) Close() error { return s.dir.close() }
