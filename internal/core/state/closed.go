package state

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// closedProblem is the problem of a mirror that has just closed its standby. Its next batch clears
// it, unless the mirror has locked itself out, in which case it cannot report that either.
const closedProblem = "the source requires logins, so its copy now does too; the mirror needs a login with all permissions on the copy"

// closeStandby applies [wire.MirrorClose]. The subtree stays closed after a promotion, until an
// administrator sets the cluster's mode.
func (s *State) closeStandby(m *wire.MirrorState) *znode.Error {
	mode := s.Access().Mode()
	if mode.RequiredAt(m.Path) {
		return nil
	}
	mode.Closed = slices.DeleteFunc(slices.Clone(mode.Closed), func(root string) bool { return nodepath.Within(root, m.Path) })
	if len(mode.Closed) == access.ClosedMax {
		return mirrorError(wire.CodeTooMany, m.Path, "closed subtree limit (%d) reached; run cox access required", access.ClosedMax)
	}
	mode.Closed = append(mode.Closed, m.Path)
	op := znode.Op{Kind: znode.OpSet, Path: access.Root, Data: []byte(mode.String())}
	if s.tree.Get(access.Root) == nil {
		op.Kind, op.Flags = znode.OpCreate, znode.CreateParents
	}
	failed := s.commitAsService(op)
	s.results = s.results[:0] // the reply to a Mirror request has none
	if failed == nil {
		m.Problem = closedProblem
	}
	return failed
}

func checkMode(_ string, data []byte) error {
	_, err := access.ParseMode(string(data))
	return err
}
