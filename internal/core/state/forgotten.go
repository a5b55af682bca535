package state

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// forgottenMax is the maximum length of [State].forgotten, which is hashed at every step of the
// cluster clock. It is part of feature level 11.
const forgottenMax = 4096

// A forgottenMirror is what remains of a promoted mirror after its record is removed.
type forgottenMirror struct {
	root  fingerprint
	fence znode.Zxid // of the latest promotion; 0 if it was forgotten below [feature.Failovers]
}

// fields returns the number of fields in f's snapshot record, including the section.
func (f forgottenMirror) fields() int {
	if f.fence == 0 {
		return 2
	}
	return 3
}

func (f forgottenMirror) appendTo(b []byte) []byte {
	b = wire.AppendBytes(b, f.root[:])
	if f.fence == 0 {
		return b
	}
	return wire.AppendUint(b, uint64(f.fence))
}

// forgetMirror removes the record of a promoted mirror. It keeps the hash of the root, so that a
// mirror process that a supervisor restarts later is still rejected, and the fence, so that an
// earlier failover in the other cluster cannot supersede this subtree.
func (s *State) forgetMirror(i int) {
	m := &s.mirrors[i]
	if s.has(feature.Breaks) && !s.wasForgotten(m.Path) {
		s.forgotten = append(s.forgotten, forgottenMirror{root: fingerprintOf([]byte(m.Path))})
		s.forgotten = s.forgotten[max(len(s.forgotten)-forgottenMax, 0):]
	}
	if s.has(feature.Failovers) {
		s.forgotten[s.findForgotten(m.Path)].fence = m.Fence
	}
	s.mirrors = slices.Delete(s.mirrors, i, i+1)
}

func (s *State) findForgotten(path string) int {
	root := fingerprintOf([]byte(path))
	return slices.IndexFunc(s.forgotten, func(f forgottenMirror) bool { return f.root == root })
}

func (s *State) wasForgotten(path string) bool { return s.findForgotten(path) >= 0 }

// ForgottenFence returns the value of [wire.MirrorBatch].Forgotten for the subtree at path.
func (s *State) ForgottenFence(path string) znode.Zxid {
	i := s.findForgotten(path)
	if i < 0 {
		return 0
	}
	return cmp.Or(s.forgotten[i].fence, s.zxid)
}
