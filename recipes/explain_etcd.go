package recipes

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
)

// explainEtcdLocks explains the etcd locks and elections in tree, and returns the remaining nodes.
// The keys of an etcd keyspace are stored as sibling nodes, so an unreadable key could be a
// contender for any lock in that keyspace. If there is such a key, the holders are unknown and that
// keyspace's locks are not returned.
func explainEtcdLocks(tree []client.Entry, missing missingChildren, zxid client.Zxid) (locks []Explanation, rest []client.Entry) {
	var keys []client.Entry
	paths := map[string]bool{}
	for i, n := range tree {
		if lock := etcdLockOf(n); lock != "" && i > 0 && missing[nodepath.Parent(lock)] == 0 {
			keys = append(keys, n)
			paths[lock] = true
		} else {
			rest = append(rest, n)
		}
	}
	for path := range paths {
		locks = append(locks, explainEtcdLock(path, keys, zxid))
	}
	return locks, rest
}

func etcdLockOf(n client.Entry) string { return keyspace.LockOf(n.Path, int64(n.Stat.Owner)) }

// explainEtcdLock explains the lock at path. keys holds the contenders of all etcd locks, sorted by
// path. In etcd, a contender waits for the most recently created key that is older than its own and
// has the lock's name as a prefix. Contenders for the lock "a" therefore also wait for contenders
// for the lock "a/b".
func explainEtcdLock(path string, keys []client.Entry, zxid client.Zxid) Explanation {
	var line []client.Entry
	i, _ := slices.BinarySearchFunc(keys, path, func(n client.Entry, path string) int { return nodepath.Compare(n.Path, path) })
	for ; i < len(keys) && strings.HasPrefix(keys[i].Path, path); i++ {
		line = append(line, keys[i])
	}
	slices.SortStableFunc(line, func(a, b client.Entry) int { return cmp.Compare(a.Stat.Czxid, b.Stat.Czxid) })
	e := Explanation{Path: path, Purpose: PurposeLock, Zxid: zxid}
	ahead := ""
	for _, n := range line {
		if etcdLockOf(n) == path {
			lease := keyspace.LeaseOf(n.Path, int64(n.Stat.Owner))
			e.Claims = append(e.Claims, Claim{Path: n.Path, Stat: n.Stat, Data: n.Data, Holds: ahead == "", WaitsFor: ahead, Lease: lease})
		}
		ahead = n.Path
	}
	// Only election candidates store a value.
	if first := e.Claims[0]; first.Holds && len(first.Data) > 0 {
		e.Purpose = PurposeElection
	}
	return e
}
