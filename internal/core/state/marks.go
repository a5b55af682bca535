package state

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// ancestorsMax is the maximum length of marks.ancestors. It is part of feature level 17.
	ancestorsMax = 64
	// revokedMax is the most rights that an ancestor records. A restore that removes more records none.
	revokedMax = 100

	marksFields = 3 // including the section
)

// marks holds the facts about a cluster's past that its nodes do not show. It is empty below
// [feature.RestoreMarks].
type marks struct {
	ancestors  []ancestor // the states from which this cluster was restored, oldest first
	sequential string     // the latest sequential node that was neither ephemeral nor a queue item
}

// An ancestor identifies a past state.
type ancestor struct {
	cluster ClusterID
	zxid    znode.Zxid
	revoked []string // the rights that the restore from that state removed; immutable
}

func (m *marks) empty() bool { return len(m.ancestors) == 0 && m.sequential == "" }

func (m marks) clone() marks {
	m.ancestors = slices.Clone(m.ancestors)
	return m
}

// appendTo appends the fields for both the snapshot and the digest.
func (m *marks) appendTo(b []byte) []byte {
	b = wire.AppendArray(b, len(m.ancestors))
	for _, a := range m.ancestors {
		b = wire.AppendUint(wire.AppendBytes(wire.AppendArray(b, 3), a.cluster[:]), uint64(a.zxid))
		b = wire.AppendArray(b, len(a.revoked))
		for _, name := range a.revoked {
			b = wire.AppendString(b, name)
		}
	}
	return wire.AppendString(b, m.sequential)
}

func decodeMarks(d *wire.Decoder) (m marks) {
	for range d.Array(0, ancestorsMax) {
		d.Array(3, 3)
		a := ancestor{cluster: decodeCluster(d), zxid: znode.Zxid(d.Uint())}
		for range d.Array(0, revokedMax) {
			a.revoked = append(a.revoked, d.String())
		}
		m.ancestors = append(m.ancestors, a)
	}
	m.sequential = d.String()
	return m
}

// markAncestor records the state from which a restore starts. Every step of a restore that changes
// the zxid must call it first.
func (s *State) markAncestor() {
	all := s.marks.ancestors
	if s.has(feature.RestoreMarks) && (len(all) == 0 || all[len(all)-1].cluster != s.cluster) {
		all = append(all, ancestor{cluster: s.cluster, zxid: s.zxid})
		s.marks.ancestors = all[max(len(all)-ancestorsMax, 0):]
	}
}

// markSequential records a sequential node that ops have just created, so that a restore knows of it
// even after its deletion.
func (s *State) markSequential(ops []znode.Op) {
	if !s.has(feature.RestoreMarks) {
		return
	}
	for i := range ops {
		if op := &ops[i]; op.Kind == znode.OpCreate && op.Mode.Sequential() && op.Mode.Kind() != znode.Ephemeral {
			if path := s.results[i].Path; !layout.IsItem(path) {
				s.marks.sequential = path
			}
		}
	}
}
