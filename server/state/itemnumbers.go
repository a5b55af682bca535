package state

import (
	"encoding/binary"

	"github.com/coxswain-io/coxswain/znode"
)

// itemNumbering returns how the current entry numbers queue items. It uses the half of the cluster's
// identity that a restore replaces.
func (s *State) itemNumbering() znode.ItemNumbering {
	if s.level < LevelRecipes {
		return znode.ItemNumbering{}
	}
	return znode.ItemNumbering{
		TimeMS:  clampClock(s.header.TimeMS),
		Cluster: binary.BigEndian.Uint64(s.cluster[len(s.cluster)/2:]),
	}
}
