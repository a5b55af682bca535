package wire

// A Selection names the nodes that a Find request returns.
type Selection uint8

const (
	// FindTransient selects what FindContenders does, and all other ephemeral and TTL nodes.
	FindTransient Selection = 0
	// FindContenders selects the holders and waiters of native, ZooKeeper and etcd locks, elections
	// and semaphores. A page's cost does not depend on the size of the tree.
	FindContenders Selection = 1
	// FindRoots selects the requested node if the client may read it, and otherwise the top nodes of
	// the client's read grants and the readable standard folders, such as /locks, below it.
	FindRoots Selection = 2
)

// FindTransientMax limits the nodes that FindTransient examines, above which it fails with TooMany. For
// a subtree of more nodes than this, all of the cluster's ephemeral and TTL nodes count.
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
