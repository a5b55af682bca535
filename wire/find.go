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
	// FindRoots selects the requested node if the client may read it. Otherwise it selects two
	// kinds of descendants: the top nodes of the subtrees on which the client's roles grant read
	// permission, and standard folders, such as /locks, that the client may read.
	FindRoots Selection = 2
)

// FindTransientMax is the number of ephemeral nodes, TTL nodes and contenders that FindTransient
// may examine before failing with TooMany. The server normally examines only the subtree. If the
// subtree has more nodes than this, all of the cluster's ephemeral and TTL nodes count toward the
// limit, in addition to the subtree's other contenders. The TTL nodes of queues and of recipes.Once
// are neither counted nor returned.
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
