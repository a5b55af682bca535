package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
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
}

func imageOf(tree *znode.Tree, root string) image {
	all := make(image, tree.Len())
	for n := range walk(tree, root) {
		if r := n.Record(); !access.Reserved(r.Path) {
			all[nodepath.Rebase(r.Path, root, "/")] = nodeImage{
				string(r.Data), r.ACL.String(), r.Kind, r.Version, r.Aversion, r.CtimeMS, r.MtimeMS, r.TTLMS, r.Created, r.Czxid,
			}
		}
	}
	return all
}

// durable removes what belongs to sessions and etcd leases, and returns m.
func (m image) durable() image {
	maps.DeleteFunc(m, func(path string, n nodeImage) bool {
		return n.Kind == znode.Ephemeral || strings.HasPrefix(path, etcdSpace.Leases()+"/")
	})
	return m
}

// restored returns what a restore of st keeps of m, an image of its whole tree, apart from the leases.
func (m image) restored(st *state.State) image {
	maps.DeleteFunc(m, func(path string, n nodeImage) bool {
		key := st.Tree().Get(path)
		return n.Kind == znode.Ephemeral && (!keyspace.Moves(key, "/") || st.LeaseLeftMS(st.Tree().Get(etcdSpace.Lease(key.Lease()))) < 0)
	})
	return m.withoutLeases()
}

// withoutLeases removes the etcd leases, and the count of those that were ever granted.
func (m image) withoutLeases() image {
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
