package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/znode"
)

// An image is what a copy of a subtree must preserve, by path within the subtree.
type image map[string]nodeImage

type nodeImage struct {
	Data, ACL                              string
	Kind                                   znode.Kind
	Version, Aversion, Ctime, Mtime, TTLMS int64
	Counter                                int64      // the next sequence number
	Czxid                                  znode.Zxid // a copy has its own
	Leased                                 bool       // an etcd key that has a lease and is no lock
}

func imageOf(tree *znode.Tree, root string) image {
	all := make(image, tree.Len())
	for n := range walk(tree, root) {
		if r := n.Record(); !access.Reserved(r.Path) {
			all[nodepath.Rebase(r.Path, root, "/")] = nodeImage{
				string(r.Data), r.ACL.String(), r.Kind, r.Version, r.Aversion, r.CtimeMS, r.MtimeMS, r.TTLMS, r.Created, r.Czxid,
				r.Leased && !n.IsLockKey(),
			}
		}
	}
	return all
}

// durable returns the nodes that a mirror copies, with or without etcd's leases and their keys.
func (m image) durable(leases bool) image {
	m = maps.Clone(m)
	maps.DeleteFunc(m, func(path string, n nodeImage) bool {
		if n.Leased || strings.HasPrefix(path, etcdSpace.Leases()+"/") {
			return !leases
		}
		return n.Kind == znode.Ephemeral
	})
	return m
}

// keptIn returns m without the leased keys that promoted lacks, because their leases may have expired.
func (m image) keptIn(promoted image) image {
	m = m.withoutLeases()
	maps.DeleteFunc(m, func(path string, n nodeImage) bool {
		_, kept := promoted[path]
		return n.Leased && !kept
	})
	return m
}

// restored returns what a restore of st keeps of m, an image of its whole tree, apart from the leases.
func (m image) restored(st *state.State) image {
	maps.DeleteFunc(m, func(path string, n nodeImage) bool {
		return n.Kind == znode.Ephemeral && (!n.Leased || st.LeaseLeftMS(st.Tree().Get(etcdSpace.Lease(st.Tree().Get(path).Lease()))) < 0)
	})
	return m.withoutLeases()
}

// withoutLeases returns m without the etcd leases and their parent, which a break in history changes.
func (m image) withoutLeases() image {
	m = maps.Clone(m)
	maps.DeleteFunc(m, func(path string, _ nodeImage) bool { return nodepath.Within(path, etcdSpace.Leases()) })
	return m
}

// before returns the nodes that precede next, or all if that is empty.
func (m image) before(next string) image {
	if next == "" {
		return m
	}
	part := maps.Clone(m)
	maps.DeleteFunc(part, func(path string, _ nodeImage) bool { return nodepath.Compare(path, next) >= 0 })
	return part
}

// copies reports whether n is a copy of original. A copy's counter may be ahead.
func (n nodeImage) copies(original nodeImage) bool {
	n.Counter = min(n.Counter, original.Counter)
	n.Czxid = original.Czxid
	return n == original
}

func (m image) copies(original image) bool { return maps.EqualFunc(m, original, nodeImage.copies) }

// difference describes the first node in which m is not a copy of original, or returns "".
func (m image) difference(original image) string {
	if m.copies(original) {
		return ""
	}
	both := maps.Clone(m)
	maps.Copy(both, original)
	for _, path := range slices.Sorted(maps.Keys(both)) {
		got, copied := m[path]
		want, exists := original[path]
		if !got.copies(want) || copied != exists {
			return fmt.Sprintf("%s is %+v (exists: %t), want %+v (exists: %t)", path, got, copied, want, exists)
		}
	}
	return ""
}
