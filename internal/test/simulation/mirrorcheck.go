package simulation

import (
	"maps"
	"sort"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A site is a cluster and the subtree that it mirrors, or that is mirrored from it.
type site struct {
	*servers
	root string
}

func (s site) image() image { return imageOf(s.truth.st.Tree(), s.root) }

// mirrorChecker compares a standby with the past states of its source, after each of its commands.
type mirrorChecker struct {
	*world
	source, standby site
	forced          bool // the operator has asked to promote an incomplete standby

	past   []sourceState // oldest first
	seen   znode.Zxid    // the source's
	record wire.MirrorState
	zxid   znode.Zxid // the standby's, as of record and copy
	copy   image

	promoted znode.Zxid // the last step of the promotion
}

// sourceState is the source from a transaction until the next that changes the subtree.
type sourceState struct {
	zxid znode.Zxid
	at   time.Time
	image
}

// checkMirror checks the next mirror between two sites until stop is called.
func checkMirror(source, standby site) (_ *mirrorChecker, stop func()) {
	m := &mirrorChecker{world: source.world, source: source, standby: standby}
	m.past = []sourceState{{0, time.Now(), source.image().durable(true)}}
	stopSource, stopStandby := source.truth.observe(m.followSource), standby.truth.observe(m.followStandby)
	return m, func() {
		stopSource()
		stopStandby()
	}
}

func (m *mirrorChecker) followSource(s *step) {
	if m.source.truth.st.Zxid() == m.seen {
		return
	}
	m.seen = m.source.truth.st.Zxid()
	// A command can reserve an empty etcd revision after its transaction.
	changed := m.seen
	for i := range s.effects {
		if e := &s.effects[i]; e.Kind == state.Changed {
			changed = e.Zxid
		}
	}
	if now := m.source.image().durable(true); !maps.Equal(now, m.past[len(m.past)-1].image) {
		m.past = append(m.past, sourceState{changed, time.Now(), now})
	}
}

// position returns the index of the source's state at a transaction.
func (m *mirrorChecker) position(zxid znode.Zxid) int {
	return sort.Search(len(m.past), func(i int) bool { return m.past[i].zxid > zxid }) - 1
}

// caughtUp reports whether the standby has the source's latest state.
func (m *mirrorChecker) caughtUp() bool {
	return m.record.Phase == wire.MirrorStandby && m.record.Checkpoint.Complete() && m.position(m.record.Checkpoint.Zxid) == len(m.past)-1
}

func (m *mirrorChecker) followStandby(s *step) {
	st := m.standby.truth.st
	if len(st.Mirrors()) == 0 {
		return
	}
	was, now := m.record, st.Mirrors()[0]
	if st.Zxid() == m.zxid && now.Checkpoint == was.Checkpoint && now.Phase == was.Phase && now.SyncedMS == was.SyncedMS {
		return
	}
	before := m.copy
	m.record, m.zxid, m.copy = now, st.Zxid(), m.standby.image()
	switch {
	case now.Phase == wire.MirrorStandby && was.Path != "" && was.Phase != wire.MirrorStandby:
		m.fail("M3: a promoted subtree has become a standby again")
	case now.Phase == wire.MirrorStandby:
		m.checkCopy(was)
		m.checkIdentities(was, before)
	case was.Phase == wire.MirrorPromoted:
		if w := st.LastWrite(); s.requested && w.Kind == wire.Mirror && len(s.changes) > 0 {
			m.fail("M3: a mirror changes %s after the promotion", s.changes[0].Path)
		}
	case was.Phase == wire.MirrorPromoting && !s.requested:
		// Nodes that have been released may expire, which the standby's model checks.
	default:
		m.checkPromotion(was, before)
	}
}

// checkCopy checks a standby against the state that its checkpoint names.
func (m *mirrorChecker) checkCopy(was wire.MirrorState) {
	at := m.record.Checkpoint
	if at.Complete() {
		m.count("complete standby states")
	} else if was.Path != "" && was.Checkpoint.Complete() {
		m.count("standby resynchronized")
	}
	i := m.position(at.Zxid)
	switch difference := m.copy.before(at.Next).difference(m.past[i].durable(at.Leases).before(at.Next)); {
	case at.Zxid < was.Checkpoint.Zxid || at.Zxid > m.source.truth.st.Zxid():
		m.fail("M1: the checkpoint moves from %+v to %+v, with the source at %d", was.Checkpoint, at, m.source.truth.st.Zxid())
	case difference != "":
		m.fail("M1: at checkpoint %+v the standby differs from its source: %s", at, difference)
	case at.Complete() && i+1 < len(m.past) && m.past[i+1].at.UnixMilli() < m.record.SyncedMS:
		m.fail("M2: the standby claims to be current as of %d ms after transaction %d, which it lacks",
			m.record.SyncedMS-m.past[i+1].at.UnixMilli(), m.past[i+1].zxid)
	}
}

// checkIdentities checks that the standby recreates a node if and only if its source has, since
// guards rely on the czxid. A resynchronization can only go by the creation time.
func (m *mirrorChecker) checkIdentities(was wire.MirrorState, before image) {
	for path, n := range m.copy {
		if old, existed := before[path]; existed && old.Ctime != n.Ctime && old.Czxid == n.Czxid {
			m.fail("M7: %s was recreated in the source, but keeps czxid %d in the standby", path, n.Czxid)
		}
	}
	if was.Path == "" || !was.Checkpoint.Complete() || was.Resyncs != m.record.Resyncs {
		return
	}
	from, to := m.past[m.position(was.Checkpoint.Zxid)].image, m.past[m.position(m.record.Checkpoint.Zxid)].image
	for path, n := range m.copy {
		if old, existed := before[path]; existed && (old.Czxid == n.Czxid) != (from[path].Czxid == to[path].Czxid) {
			m.fail("M1: the czxid of %s goes from %d to %d in the standby, but from %d to %d in the source",
				path, old.Czxid, n.Czxid, from[path].Czxid, to[path].Czxid)
		}
	}
}

// checkPromotion checks a command since the promotion began. before is the standby until then.
func (m *mirrorChecker) checkPromotion(was wire.MirrorState, before image) {
	unskipped := m.copy.withoutLeases()
	for path, n := range unskipped {
		if !m.record.KeepVersions && n.Version == before[path].Version+m.record.SequenceGap {
			n.Version = before[path].Version
		}
		if !m.record.KeepVersions && n.Aversion == before[path].Aversion+m.record.SequenceGap {
			n.Aversion = before[path].Aversion
		}
		unskipped[path] = n
	}
	if difference := unskipped.difference(before.keptIn(m.copy)); difference != "" {
		m.fail("M3: the subtree changes during its promotion: %s", difference)
	}
	if was.Phase == wire.MirrorStandby {
		m.checkTakeOver(was)
	}
	for path, n := range m.copy {
		if nodepath.Parent(path) == queuePath+"/items" && n.Counter != before[path].Counter {
			m.fail("M3: the promotion changes the deliveries of %s from %d to %d", path, before[path].Counter, n.Counter)
		}
	}
	if m.record.Phase != wire.MirrorPromoted {
		m.count("promotion in steps")
		return
	}
	m.promoted = m.zxid - 1 // an empty transaction follows a break
	for path, n := range m.copy {
		if n.Czxid < m.record.Fence {
			m.fail("M7: %s keeps czxid %d, which an earlier holder may use as its guard", path, n.Czxid)
		}
		if _, old := before[path]; old && nodepath.Parent(path) == etcdSpace.Leases() {
			m.fail("M7: the former holder of %s can renew it", path)
		}
	}
	if was.Checkpoint.Complete() {
		m.checkSequences(m.past[m.position(was.Checkpoint.Zxid):])
	}
}

// checkSequences compares the promoted standby's counters with the source's states since the
// checkpoint. Only a mirrored parent that has had children is certain to skip the source's numbers.
// A later node at its path may be a copy. The numbers that it inherits were issued elsewhere.
func (m *mirrorChecker) checkSequences(since []sourceState) {
	for path, n := range m.copy.withoutLeases() {
		mirrored := since[0].image[path]
		for _, s := range since {
			if later := s.image[path]; m.record.PromotedMS != 0 && !m.record.KeepVersions && later.Czxid == mirrored.Czxid && n.Version <= later.Version {
				m.fail("M4: %s continues at version %d, but the source has reached %d", path, n.Version, later.Version)
			}
		}
		if mirrored.Counter == 0 {
			continue
		}
		czxid, inherited := mirrored.Czxid, int64(0)
		for _, s := range since {
			later := s.image[path]
			if later.Czxid != czxid {
				czxid, inherited = later.Czxid, max(0, later.Counter-mirrored.Counter)
			}
			if n.Counter < later.Counter-inherited {
				m.fail("M4: %s continues with sequence number %d, but the source has reached %d", path, n.Counter, later.Counter)
			}
		}
	}
}

// checkTakeOver checks the first step of a promotion.
func (m *mirrorChecker) checkTakeOver(was wire.MirrorState) {
	m.note("promotion")
	issued := m.source.truth.st.Zxid()
	m.standby.foreign = int64(issued)
	if issued > was.Fence {
		m.count("promotion behind the source")
	}
	if !m.mayFollow(issued, m.zxid) {
		m.fail("M4: the promoted standby continues at transaction %d, but its source has issued %d", m.zxid, issued)
	}
	if !was.Checkpoint.Complete() && !m.forced {
		m.fail("M3: the standby is promoted at the incomplete checkpoint %+v", was.Checkpoint)
	}
	const restartWithin = 2 * time.Second // the manual's precision for the lifetimes of TTL nodes
	for path := range m.copy {
		m.standby.model.touched[nodepath.Rebase(path, "/", m.standby.root)] = time.Now().Add(-restartWithin)
	}
}
