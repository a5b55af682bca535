package exportline

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/znode"
)

// leasedKind is the kind of an etcd key that has a lease. Its node is [znode.Ephemeral].
const leasedKind = "leased"

// Key holds what an export records about an etcd key. It is zero for other nodes.
type Key struct {
	Created, Modified znode.Zxid // etcd's create and mod revisions
	Lease             int64      // 0 if the key has no lease, or contends for a lock
	LeaseMS           int64      // the time that the lease has left
}

// KeyOf returns the Key of the node at the full path, without LeaseMS. A stat does not distinguish a
// lease from a session, so the caller must check that the lease exists.
func KeyOf(path string, stat znode.Stat) Key {
	if _, isKey := keyspace.Of(path); !isKey {
		return Key{}
	}
	k := Key{Created: stat.Czxid, Modified: stat.Mzxid}
	if keyspace.LockOf(path, int64(stat.Owner)) == "" {
		k.Lease = int64(stat.Owner)
	}
	return k
}

// Omitted reports whether an export leaves out n, whose full path is given.
func (n *Node) Omitted(path string) bool {
	return n.Key.Lease == 0 && keyspace.Transient(path, n.Kind)
}

func (l *Line) setKey(k Key) {
	if k.Created != 0 {
		l.CreateRevision, l.ModRevision = k.Created.String(), k.Modified.String()
	}
	if k.Lease != 0 {
		l.Lease, l.LeaseMS = strconv.FormatUint(uint64(k.Lease), 16), k.LeaseMS
	}
}

// key validates and returns the fields of an etcd key.
func (l *Line) key() (k Key, err error) {
	if k.Created, err = ParseZxid("create_revision", l.CreateRevision); err != nil {
		return k, err
	}
	if k.Modified, err = ParseZxid("mod_revision", l.ModRevision); err != nil {
		return k, err
	}
	if k.Modified < k.Created || k.Created == 0 && k.Modified != 0 {
		return k, errors.New(`"mod_revision" needs a "create_revision" that is not higher`)
	}
	if l.Kind != leasedKind {
		if l.Lease != "" || l.LeaseMS != 0 {
			return k, errors.New(`"lease" and "lease_ms" need "kind":"leased"`)
		}
		return k, nil
	}
	id, err := strconv.ParseUint(l.Lease, 16, 64)
	switch {
	case err != nil || id == 0:
		return k, fmt.Errorf(`"lease" is a nonzero ID in hexadecimal, not %q`, l.Lease)
	case l.LeaseMS < 1 || l.LeaseMS > znode.MaxTTLMS:
		return k, fmt.Errorf(`"lease_ms" is a number from 1 to %d, not %d`, int64(znode.MaxTTLMS), l.LeaseMS)
	}
	k.Lease, k.LeaseMS = int64(id), l.LeaseMS
	return k, nil
}
