package state

import (
	"errors"
	"fmt"
	"math"

	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/session"
)

// Migrate adds a step of a migration from or to ZooKeeper. It requires [feature.Migration].
func (b *Batch) Migrate(c *migration.Command) {
	b.begin(commandMigrate, 1)
	b.commands = c.AppendTo(b.commands)
}

// Migration returns the state of the migration from ZooKeeper, if any.
func (s *State) Migration() migration.State { return s.migration }

// serves reports whether the cluster serves clients. It is false while ZooKeeper owns the data, or
// is about to.
func (s *State) serves() bool { return s.migration.Phase.Serves() }

func (s *State) migrate(c *migration.Command) {
	err := s.migration.Check(c)
	if err == nil {
		err = s.migrateData(c)
	}
	result := Effect{Kind: Migrated, Number: c.ID}
	if err == nil {
		s.migration = s.migration.Next(c, s.header.TimeMS)
	} else {
		result.Detail = err.Error()
	}
	s.effects = append(s.effects, result)
}

// migrateData applies the effects of c on nodes and sessions.
func (s *State) migrateData(c *migration.Command) error {
	switch c.Op {
	case migration.Begin:
		if s.zxid != 0 {
			return errors.New("a take-over requires a new cluster")
		}
	case migration.Follow:
		_, _, copied, _ := s.sessions.Snapshot()
		for i := range copied {
			s.sessions.Close(copied[i].ID)
		}
	case migration.Copy:
		return s.copyPart(c)
	case migration.Open:
		s.takeOver()
	}
	return nil
}

// copyPart applies one part of the copy from ZooKeeper. If it fails, it may already have applied
// some of c. Later parts are then rejected until a Follow command restarts the copy.
func (s *State) copyPart(c *migration.Command) error {
	s.tree.Prune(c.Deleted) // deletions apply even if the cluster is full
	full := len(c.Nodes) > 0 && (s.sessions.LowDisk() || s.capacity > 0 && s.Footprint() > s.capacity)
	switch {
	case c.Zxid > zxidMax:
		return fmt.Errorf("zxid %v is too high", c.Zxid)
	case full && !s.migration.Member(s.migration.Source).Retired:
		// Reject the part only while the source ZooKeeper server is not retired. After that,
		// failing would cause an outage.
		return errors.New("a server is short of disk space or memory; see cox status")
	}
	txn := s.txn(0)
	txn.Zxid, txn.Caller = max(s.zxid, c.Zxid), nil
	if failed := s.tree.Migrate(txn, c.Nodes); failed != nil {
		return failed
	}
	s.zxid = txn.Zxid
	for _, copied := range c.Sessions {
		if copied.TimeoutMS == 0 || copied.ID == 0 {
			s.sessions.Close(copied.ID)
		} else if code := s.sessions.Adopt(copied.ID, copied.TimeoutMS, s.header.Server); code != session.CodeOK {
			return code
		}
	}
	return nil
}

// takeOver advances the zxid past all zxids of ZooKeeper's current epoch, so that fencing tokens
// keep increasing. It also deletes the copied ephemeral nodes whose sessions no longer exist.
func (s *State) takeOver() {
	txn := s.txn(0)
	txn.Zxid = s.zxidAfterBreak(s.zxid|math.MaxUint32, s.header.TimeMS)
	for _, owner := range s.tree.Owners() {
		if !s.sessions.Used(session.ID(owner)) {
			s.tree.CloseOwner(txn, owner, nil)
		}
	}
	s.zxid, s.migration.FirstZxid = txn.Zxid, txn.Zxid
	s.sessions.GrantGrace(txn.TimeMS - s.migration.StoppedMS)
	s.breakHistory(Imported, "/", s.zxid)
}
