package state

import (
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

// KeepsKey reports whether the leader must not delete an expired key marker, because its job may
// still need it.
func (s *State) KeepsKey(marker *znode.Node) bool {
	return s.level.Rules().Has(feature.WaitingKeys) && s.tree.ItemOfKey(marker) != nil
}
