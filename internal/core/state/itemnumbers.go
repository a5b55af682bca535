package state

import (
	"encoding/binary"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

// itemNumbering returns the time and cluster number from which the current entry derives the IDs of
// queue items. The number is the second half of the cluster ID, which changes on a restore.
func (s *State) itemNumbering() znode.ItemNumbering {
	if !s.has(feature.Recipes) {
		return znode.ItemNumbering{}
	}
	return znode.ItemNumbering{
		TimeMS:  clampClock(s.header.TimeMS),
		Cluster: binary.BigEndian.Uint64(s.cluster[len(s.cluster)/2:]),
	}
}
