package znode

import "github.com/coxswain-io/coxswain/access"

// Record is the complete content of a node, for snapshots and backups. A tree that is built from
// the same records has the same digest and behaves alike.
type Record struct {
	Path        string
	Data        []byte // shared with the node, read-only
	Null        bool   // the data is null; see [Node.Null]
	Czxid       Zxid
	Mzxid       Zxid
	Pzxid       Zxid
	CtimeMS     int64
	MtimeMS     int64
	TouchMS     int64 // Container, TTL: cluster time when created or last set; otherwise 0
	Version     int64
	Created     int64  // number of children ever created (C in rule S-1)
	Aversion    int64  // number of ACL changes
	Owner       uint64 // Ephemeral: the session; else 0
	Kind        Kind
	TTLMS       int64       // TTL: the lifetime; else 0
	NumChildren int64       // current number of children; verified by the loader
	ACL         access.List // nil if the node has no ACL
	Leased      bool        // Owner is a lease; see [Node.Lease]
	Role        Role        // Container, since feature level 16
	DueZxid     Zxid        // when a delayed queue item became due; 0 until it is first claimed
	Origin      Origin      // an etcd key or lease in a standby
}

// Record returns the content of n. It may be called without a lock.
func (n *Node) Record() Record {
	x := n.rare()
	return Record{
		Path:        n.at.path,
		Data:        n.Data(),
		Null:        n.Null(),
		Czxid:       n.czxid,
		Mzxid:       n.mzxid,
		Pzxid:       n.pzxid(),
		CtimeMS:     n.ctimeMS,
		MtimeMS:     n.mtimeMS,
		TouchMS:     x.touchMS,
		Version:     n.version,
		Created:     n.Created(),
		Aversion:    x.aversion,
		Owner:       x.owner,
		Kind:        x.kind,
		TTLMS:       x.ttlMS,
		NumChildren: n.children(),
		ACL:         n.ACL(),
		Leased:      x.leased,
		DueZxid:     x.seldom.get().dueZxid,
		Origin:      n.Origin(),
		Role:        x.role,
	}
}

// nodeWithACL is the reverse of Node.Record. It uses list in place of r.ACL.
func nodeWithACL(r *Record, list *acl) *Node {
	n := &Node{
		at:      &place{path: r.Path},
		data:    valueOf(r.Data, r.Null),
		czxid:   r.Czxid,
		mzxid:   r.Mzxid,
		ctimeMS: r.CtimeMS,
		mtimeMS: r.MtimeMS,
		version: r.Version,
	}
	n.setExtra(extra{
		owner: r.Owner, ttlMS: r.TTLMS, touchMS: r.TouchMS, aversion: r.Aversion, kind: r.Kind, leased: r.Leased, acl: list,
		pzxid: r.Pzxid, created: r.Created, children: r.NumChildren, seldom: newSeldom(r.DueZxid, r.Origin), role: r.Role,
	})
	n.hash = n.contentHash() + n.metaHash()
	return n
}

// hasHeadroom reports whether r's counters are so far below maxCounter that later writes cannot
// reach it. A snapshot with a counter above maxCounter fails to load. Records that clients supply
// must therefore be checked, or a single write could make every later snapshot invalid.
func (r *Record) hasHeadroom() bool { return max(r.Version, r.Aversion, r.Created) <= maxCounter/2 }

// fault describes why r is invalid regardless of other records, or returns "" if r is valid. It
// accepts every node that transactions can produce.
func (r *Record) fault(dataMax int) string {
	switch {
	case len(r.Data) > dataMax:
		return "its data exceed the limit"
	case !r.Kind.Valid():
		return "its kind is unknown"
	case r.Role > roleAll, r.Role != 0 && r.Kind != Container && r.Kind != Ephemeral:
		return "its role is unknown"
	case (r.Kind == Ephemeral) != (r.Owner != 0), r.Leased && r.Owner == 0:
		return "ephemeral nodes have an owner, others have none"
	case r.Kind == TTL && (r.TTLMS < 1 || r.TTLMS > MaxTTLMS):
		return "its ttl is out of range"
	case r.Kind != TTL && r.TTLMS != 0:
		return "only ttl nodes have a ttl"
	case !r.Kind.Expires() && r.TouchMS != 0:
		return "only nodes that expire have a touch time"
	case r.Version < 0 || r.Aversion < 0 || max(r.Version, r.Aversion, r.Created) > maxCounter:
		return "a counter is out of range"
	case r.NumChildren < 0 || r.NumChildren > r.Created:
		return "it has more children than were created, or fewer than none"
	case r.Kind == Ephemeral && r.Created > 0:
		return "ephemeral nodes never have children"
	case r.Mzxid < r.Czxid || r.Pzxid < r.Czxid:
		return "it was changed before it was created"
	case !r.Origin.fits(r):
		return "its origin does not fit its kind"
	case r.Path == "/" && r.Kind != Persistent:
		return "the root is persistent"
	}
	return ""
}
