package watch

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/znode"
)

// A Skip is a jump of the cluster's zxid. The zxids strictly between From and To were never issued
// in this history. A client can only have got one from a newer copy of the data, which is lost.
type Skip struct{ From, To znode.Zxid }

// Skips is a list of skips in ascending order.
type Skips []Skip

// Find returns the skip that passed over z, if there is one.
func (s Skips) Find(z znode.Zxid) (Skip, bool) {
	i, _ := slices.BinarySearchFunc(s, z, func(skip Skip, z znode.Zxid) int { return cmp.Compare(skip.To, z) })
	if i < len(s) && s[i].From < z && z < s[i].To {
		return s[i], true
	}
	return Skip{}, false
}

// Contains reports whether z was skipped.
func (s Skips) Contains(z znode.Zxid) bool {
	_, found := s.Find(z)
	return found
}
