package wire

// A Selection names the nodes that a Find request returns.
type Selection uint8

const (
	// FindTransient selects what FindContenders does, and all other ephemeral and TTL nodes.
	FindTransient Selection = 0
	// FindContenders selects the holders and waiters of native, ZooKeeper and etcd locks, elections
	// and semaphores.
	FindContenders Selection = 1
	// FindRoots selects the requested node if the client may read it, and otherwise the top nodes of
	// the client's read grants below it.
	FindRoots Selection = 2
)

// A Find fails with TooMany if it selects more nodes than these.
const (
	FindTransientMax  = 10_000
	FindContendersMax = 100_000
)

func appendFind(dst []byte, r *Request) []byte {
	dst = AppendArray(dst, 6)
	dst = AppendUint(dst, uint64(r.Level))
	dst = AppendString(dst, r.Path)
	dst = AppendUint(dst, uint64(r.AtLeast))
	dst = AppendUint(dst, uint64(r.AsOf))
	dst = AppendString(dst, r.After)
	return AppendUint(dst, uint64(r.Select))
}
