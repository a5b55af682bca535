package state

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Precheck is like [znode.Tree.Precheck], and also rejects changes to read-only subtrees.
func (s *State) Precheck(c *access.Caller, kind znode.OpKind, path string) *znode.Error {
	if err := s.tree.Precheck(&znode.Txn{Caller: c, Rules: s.level.Rules()}, kind, path); err != nil {
		return err
	}
	for i := range s.mirrors {
		m := &s.mirrors[i]
		affected := nodepath.Within(path, m.Path) || kind == znode.OpDeleteTree && nodepath.Within(m.Path, path)
		if affected && m.Phase != wire.MirrorPromoted {
			return s.readOnlyError(m, path, m.ReadOnlyDetail())
		}
	}
	return nil
}
