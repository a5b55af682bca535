package watch

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// restrictedChanges records, for each directory, the zxid of the newest transaction that changed a
// restricted node in it. A node is restricted if it has an ACL that does not let everyone read it.
// Directories are hashed into a fixed number of slots, so several may share one.
type restrictedChanges [1024]znode.Zxid

func (r *restrictedChanges) slot(path string) *znode.Zxid {
	return &r[xxhash.Sum64String(nodepath.Parent(path))%uint64(len(r))]
}

func (r *restrictedChanges) add(e *entry) {
	if isRestricted(e.old) || isRestricted(e.new) {
		*r.slot(e.path) = e.zxid
	}
}

// reset makes r assume that every directory had a change to a restricted node at zxid.
func (r *restrictedChanges) reset(zxid znode.Zxid) {
	for i := range r {
		r[i] = zxid
	}
}

func isRestricted(n *znode.Node) bool {
	public := func(e access.Entry) bool { return e.ID == access.Anyone && e.Perms&access.Read != 0 }
	return n != nil && n.ACL() != nil && !slices.ContainsFunc(n.ACL(), public)
}

// Unrestricted reports whether every version of the node at path that was written, replaced or
// deleted in transaction zxid or later is known to have had no ACL, or one that let everyone read.
// It covers evicted transactions too.
func (r *Ring) Unrestricted(path string, zxid znode.Zxid) bool {
	return *r.restricted.slot(path) < zxid
}
