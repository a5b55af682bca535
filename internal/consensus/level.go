package consensus

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

func (l *Log) levels() peerquery.Levels {
	return peerquery.Levels{Newest: l.cfg.newestLevel(), Marked: l.dir.level.Load(), State: l.cfg.Level()}
}

// admit implements [transport.Config].Admit. It rejects a peer whose feature level is incompatible,
// and otherwise raises the level recorded in the data directory if needed.
func (l *Log) admit(from, level uint64) error {
	levels := l.levels()
	mark, accept := levels.Receive(level)
	switch {
	case accept:
		return l.mark(mark)
	case level > levels.Newest:
		return fmt.Errorf("server %d has feature level %d, and this release supports levels up to %d: upgrade this server", from, level, levels.Newest)
	}
	return fmt.Errorf("server %d does not report feature level %d of this cluster: if it runs an older release, start it with release %s or a later one",
		from, levels.State, l.cfg.Release)
}

// mark raises the feature level in the data directory to at least level.
func (l *Log) mark(level uint64) error {
	if level <= l.dir.level.Load() {
		return nil
	}
	if err := l.dir.mark(level); err != nil {
		return err
	}
	l.losses.note()
	return nil
}

// Starts returns how often a server has been started in the data directory, including this time.
func (l *Log) Starts() uint64 { return l.dir.starts.Count }

// levelRefusal returns the error for a server that supports feature levels only up to newest, after
// member has reported that the cluster uses a higher one.
func levelRefusal(newest, member uint64, of *peerquery.Info) *Refusal {
	return &Refusal{Reason: ReasonLevel, Detail: fmt.Sprintf("the cluster has feature level %d, and this release supports levels up to %d: "+
		"run release %s, as server %d does, or a later one", of.Level, newest, of.Release, member)}
}

// queryError is a query's error, in words for an operator.
type queryError struct{ error }

func (e queryError) Error() string { return reachError(e.error) }
func (e queryError) Unwrap() error { return e.error }

// MemberLevel describes a member's release and health.
type MemberLevel struct {
	ID      uint64
	Release string // empty if not reported
	Newest  uint64 // the highest supported feature level; 0 if unreachable
	Err     error  // why the member is unreachable
	Report  []byte // see Config.Report

	older error // see [Config.checkPeerRelease]
}

// Starting reports whether the member responded before its log was open, and so has no report yet.
func (m MemberLevel) Starting() bool { return m.Err == nil && m.Report == nil }

// MemberLevels queries all known members, including non-voters, for their highest supported feature
// level. It takes at most two seconds. The result is sorted by ID.
func (l *Log) MemberLevels(ctx context.Context) []MemberLevel {
	return l.askLevels(ctx, l.knownMembers())
}

func (l *Log) knownMembers() map[uint64]string {
	members := l.raft.voters()
	maps.Copy(members, l.roster.learners())
	return members
}

func (l *Log) askLevels(ctx context.Context, members map[uint64]string) []MemberLevel {
	all := make([]MemberLevel, 0, len(members))
	if _, member := members[l.cfg.ReplicaID]; member {
		all = append(all, MemberLevel{ID: l.cfg.ReplicaID, Release: l.cfg.Release, Newest: l.cfg.newestLevel(), Report: l.cfg.Report()})
	}
	askPeers(ctx, l.transport.AskMember, l.cfg.ReplicaID, members, func(id uint64, answer peerquery.Answer, err error) {
		m := MemberLevel{ID: id}
		switch {
		case err != nil:
			m.Err = queryError{err}
		case answer.Replica != id || answer.Cluster != l.cfg.Cluster:
			m.Err = fmt.Errorf("server %d of cluster %q is at its address", answer.Replica, answer.Cluster)
		default:
			m.Newest, m.Release, m.Report = answer.Info.NewestLevel, answer.Info.Release, answer.Info.Report
			m.older = l.cfg.checkPeerRelease(l.dir, answer)
		}
		all = append(all, m)
	})
	slices.SortFunc(all, func(a, b MemberLevel) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// PrepareLevel must be called before submitting a command that raises the feature level. It returns
// a [*Refusal] unless all members, including non-voters, support the level. It then records the
// level in the data directory, and peers do so on the next message. Releases without that level can
// no longer open those directories.
func (l *Log) PrepareLevel(ctx context.Context, level uint64) error {
	return l.prepareLevel(ctx, level, true)
}

// PrepareLevelByMajority is like [Log.PrepareLevel], but ignores unreachable members if a majority of
// the voters responds. A member that returns without support for the level is rejected.
func (l *Log) PrepareLevelByMajority(ctx context.Context, level uint64) error {
	return l.prepareLevel(ctx, level, false)
}

func (l *Log) prepareLevel(ctx context.Context, level uint64, needsAll bool) error {
	roster, err := l.roster.read(ctx)
	if err != nil {
		return err
	}
	members := maps.Clone(roster.voters)
	maps.Copy(members, roster.learners)
	var lacking []string
	var supporters int
	for _, m := range l.askLevels(ctx, members) {
		switch {
		case m.older != nil: // a peer that has started since, and to which this replica sends nothing
			l.guard.stop(m.older)
			return m.older
		case m.Err != nil && needsAll:
			lacking = append(lacking, fmt.Sprintf("server %d is unreachable (%v): start it, or remove it from the cluster", m.ID, m.Err))
		case m.Err != nil:
		case m.Newest < level:
			lacking = append(lacking, fmt.Sprintf("server %d supports levels up to %d: upgrade it", m.ID, m.Newest))
		case roster.voters[m.ID] != "":
			supporters++
		}
	}
	if len(lacking) > 0 {
		return &Refusal{Reason: ReasonLevel, Detail: fmt.Sprintf("the feature level cannot be raised to %d yet: %s", level, strings.Join(lacking, "; "))}
	}
	if supporters <= len(roster.voters)/2 {
		return &Refusal{Reason: ReasonQuorum, Detail: fmt.Sprintf("only %d of %d voters respond", supporters, len(roster.voters))}
	}
	return l.mark(level)
}
