package jute

import "github.com/coxswain-io/coxswain/znode"

const (
	lengthBytes = 4               // size of a length or count
	aclBytesMin = 3 * lengthBytes // permissions and two empty strings
)

// ACL is one entry of an access control list.
type ACL struct {
	Perms  int32 // bit set: 1 read, 2 write, 4 create, 8 delete, 16 admin
	Scheme string
	ID     string
}

// OpenACL grants all permissions to everyone. An ACL with only this entry is equivalent to no ACL.
var OpenACL = ACL{Perms: 31, Scheme: "world", ID: "anyone"}

// Identity is a connection's identity in one authentication scheme.
type Identity struct {
	Scheme string
	User   string
}

// Stat is a node's metadata as ZooKeeper clients see it.
type Stat struct {
	Czxid       znode.Zxid // transaction that created the node
	Mzxid       znode.Zxid // transaction that last set its data
	CtimeMS     int64      // creation time in Unix milliseconds
	MtimeMS     int64      // time of the last data change
	Version     int32      // number of data changes
	Cversion    int32      // number of child creations and deletions
	Aversion    int32      // number of ACL changes
	Owner       uint64     // session that owns an ephemeral node, else 0
	DataLength  int32      // data size in bytes
	NumChildren int32
	Pzxid       znode.Zxid // transaction that last created or deleted a child
}
