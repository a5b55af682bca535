package wire

// A Selection names the nodes that a Find request returns.
type Selection uint8

const (
	// FindTransient selects the same nodes as FindContenders, plus all other ephemeral and TTL
	// nodes.
	FindTransient Selection = 0
	// FindContenders selects the holders and waiters of native, ZooKeeper and etcd locks, elections
	// and semaphores. A page's cost does not depend on the size of the tree.
	FindContenders Selection = 1
	// FindRoots selects the requested node if the client may read it. Otherwise it selects the
	// descendants that are roots of the client's read grants or readable standard folders, such as
	// /locks.
	FindRoots Selection = 2
)

// FindTransientMax is the number of nodes that FindTransient may examine before failing with
// TooMany. If the subtree is larger than this, the limit applies to all ephemeral and TTL nodes in
// the cluster instead.
const FindTransientMax = 10_000

func appendFind(dst []byte, r *Request) []byte {
	dst = AppendArray(dst, 6)
	dst = AppendUint(dst, uint64(r.Level))
	dst = AppendString(dst, r.Path)
	dst = AppendUint(dst, uint64(r.AtLeast))
	dst = AppendUint(dst, uint64(r.AsOf))
	dst = AppendString(dst, r.After)
	return AppendUint(dst, uint64(r.Select))
}
