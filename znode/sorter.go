package znode

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

// pathSorter sorts places by path. It compares a copy of eight bytes of each path, because reaching
// the path itself costs two cache misses. The zero value is ready to use.
type pathSorter struct{ keyed []keyedPlace }

type keyedPlace struct {
	key uint64 // the bytes after the common prefix, padded with zeros, which no path contains
	at  *place
}

func (s *pathSorter) sort(places []*place) {
	if len(places) < 2 {
		return
	}
	common := places[0].path
	for _, p := range places {
		for !strings.HasPrefix(p.path, common) {
			common = common[:len(common)-1]
		}
	}
	s.keyed = slices.Grow(s.keyed[:0], len(places))
	for _, p := range places {
		var key [8]byte
		copy(key[:], p.path[len(common):])
		s.keyed = append(s.keyed, keyedPlace{binary.BigEndian.Uint64(key[:]), p})
	}
	slices.SortFunc(s.keyed, func(a, b keyedPlace) int {
		if a.key != b.key {
			return cmp.Compare(a.key, b.key)
		}
		return strings.Compare(a.at.path, b.at.path)
	})
	for i := range s.keyed {
		places[i] = s.keyed[i].at
	}
}
