package datadir

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// Node is a znode. It must not be modified, because nodes share ACLs.
type Node struct {
	Path        string
	Data        []byte // nil only if null
	ACL         []jute.ACL
	Czxid       znode.Zxid
	Mzxid       znode.Zxid
	Pzxid       znode.Zxid
	CtimeMS     int64
	MtimeMS     int64
	Version     int32
	Aversion    int32
	Kind        znode.Kind
	Created     uint32 // children ever created; the next sequential suffix
	NumChildren int
	Owner       uint64 // owning session of an ephemeral node, or 0
	TTLMS       int64  // lifetime of a TTL node, or 0

	parent *Node // nil for the root, /zookeeper and its children
}

// Tree is the state of a server.
type Tree struct {
	Zxid     znode.Zxid // zxid of the last transaction
	nodes    []*Node    // ordered by path
	reserved []*Node
	quotas   map[string][]byte

	evidence evidence
}

// Len returns the number of nodes, including the root.
func (t *Tree) Len() int { return len(t.nodes) }

// Nodes returns all nodes outside /zookeeper in path order, so parents precede their children.
func (t *Tree) Nodes() iter.Seq[*Node] { return slices.Values(t.nodes) }

// Reserved returns what clients have stored in /zookeeper, in path order: the nodes other than
// config and the quotas, and /zookeeper itself if it has data.
func (t *Tree) Reserved() iter.Seq[*Node] { return slices.Values(t.reserved) }

// Quotas returns the data of the nodes in /zookeeper/quota, by path.
func (t *Tree) Quotas() map[string][]byte { return t.quotas }

// builder builds a Tree from a snapshot and the transactions that follow it.
type builder struct {
	zxid       znode.Zxid // zxid of the last transaction applied
	nodes      map[string]*Node
	ephemerals map[uint64]map[string]bool // paths by session
	lists      map[string][]jute.ACL      // interned ACLs, keyed by encoding
	key        []byte                     // scratch key for lists
	unlisted   map[*Node]int64            // nodes whose ACL number is not in the snapshot's table
	sessions   map[uint64]int32           // timeouts in milliseconds
	own        map[string][]byte          // the data of ZooKeeper's nodes below /zookeeper
	evidence

	// The remaining fields are used by a Follower.
	offset          int64 // offset of the next record in lastLog
	changedPaths    map[string]struct{}
	changedSessions map[uint64]struct{}
	reconfigured    bool
}

func newBuilder() *builder {
	return &builder{
		nodes:      map[string]*Node{},
		ephemerals: map[uint64]map[string]bool{},
		lists:      map[string][]jute.ACL{},
		unlisted:   map[*Node]int64{},
		sessions:   map[uint64]int32{},
		own:        map[string][]byte{configPath: nil, quotaPath: nil},
		evidence:   evidence{system: &Node{Path: systemPath}},
	}
}

const (
	systemPath = "/zookeeper"
	configPath = systemPath + "/config"
	quotaPath  = systemPath + "/quota"
)

// Special values of the ephemeral owner field: containerOwner marks a container, and ttlOwner in
// the top 24 bits marks a TTL node.
const containerOwner, ttlOwner = 1 << 63, 0xff0000

// internal reports whether path belongs to ZooKeeper itself.
func internal(path string) bool {
	return path == systemPath || path == configPath || within(path, quotaPath)
}

func within(path, root string) bool {
	rest, ok := strings.CutPrefix(path, root)
	return ok && (rest == "" || rest[0] == '/')
}

func (b *builder) quotas() map[string][]byte {
	nodes := maps.Clone(b.own)
	delete(nodes, configPath)
	return nodes
}

// setSystemData records data as the value of /zookeeper. That node is included in b.nodes only
// while a client has stored data in it.
func (b *builder) setSystemData(data []byte) {
	b.touch(systemPath)
	delete(b.nodes, systemPath)
	if len(data) > 0 {
		b.nodes[systemPath] = &Node{Path: systemPath, Data: slices.Clone(data), ACL: everybody}
	}
}

func parentOf(path string) string {
	if i := strings.LastIndexByte(path, '/'); i > 0 {
		return path[:i]
	}
	return "/"
}

// get returns the node at path, or nil. A node whose parent has been deleted or replaced counts as
// absent. Such nodes occur during replay, because a node in a fuzzy snapshot can be newer than a
// logged transaction that deletes its parent's path.
func (b *builder) get(path string) *Node {
	n := b.nodes[path]
	if n == nil || n.parent != nil && b.nodes[parentOf(path)] != n.parent {
		return nil
	}
	return n
}

// add inserts n under parent, which is nil for the root.
func (b *builder) add(n, parent *Node) {
	if stale := b.nodes[n.Path]; stale != nil {
		b.forget(stale)
	}
	n.parent = parent
	if parent != nil {
		parent.NumChildren++
	}
	b.nodes[n.Path] = n
	if n.Kind == znode.Ephemeral {
		if b.ephemerals[n.Owner] == nil {
			b.ephemerals[n.Owner] = map[string]bool{}
		}
		b.ephemerals[n.Owner][n.Path] = true
	}
}

// forget removes n from the indexes without updating its parent.
func (b *builder) forget(n *Node) {
	delete(b.nodes, n.Path)
	delete(b.unlisted, n)
	if n.Kind == znode.Ephemeral {
		delete(b.ephemerals[n.Owner], n.Path)
	}
}

// remove deletes the node at path. It updates the parent's pzxid even if the node was already
// missing from the snapshot.
func (b *builder) remove(path string, zxid znode.Zxid) {
	if path == "/" || internal(path) {
		delete(b.own, path)
		return
	}
	n := b.get(path)
	if parent := b.get(parentOf(path)); parent != nil {
		parent.Pzxid = max(parent.Pzxid, zxid)
		b.touch(parent.Path)
	}
	if n != nil {
		b.touch(n.Path)
		b.forget(n)
		if n.parent != nil {
			n.parent.NumChildren--
		}
	}
}

// list returns a shared copy of acl, so that nodes with equal ACLs use the same slice.
func (b *builder) list(acl []jute.ACL) []jute.ACL {
	b.key = jute.AppendACLs(b.key[:0], acl)
	if known, ok := b.lists[string(b.key)]; ok {
		return known
	}
	own := make([]jute.ACL, len(acl))
	for i, a := range acl {
		own[i] = jute.ACL{Perms: a.Perms, Scheme: strings.Clone(a.Scheme), ID: strings.Clone(a.ID)}
	}
	b.lists[string(b.key)] = own
	return own
}

// setOwner sets n's kind from a snapshot's ephemeral owner field. The top bit alone marks a
// container, and 0xFF0000 in the top 24 bits marks a TTL, stored in the low 40 bits. If ZooKeeper's
// extended types are disabled, the session IDs of server 255 can have that prefix too, so the ID of
// a known session is never taken for a TTL.
func (n *Node) setOwner(owner uint64, sessions map[uint64]int32) {
	switch {
	case owner == 0:
		n.Kind = znode.Persistent
	case owner == containerOwner:
		n.Kind = znode.Container
	case owner>>40 == ttlOwner && sessions[owner] == 0:
		n.Kind, n.TTLMS = znode.TTL, int64(owner&(1<<40-1))
	default:
		n.Kind, n.Owner = znode.Ephemeral, owner
	}
}

// tree returns the finished Tree, dropping nodes whose parent was deleted.
func (b *builder) tree() *Tree {
	t := &Tree{Zxid: b.zxid, evidence: b.evidence, quotas: b.quotas(), nodes: make([]*Node, 0, len(b.nodes))}
	for _, n := range b.nodes {
		t.nodes = append(t.nodes, n)
	}
	slices.SortFunc(t.nodes, func(a, b *Node) int { return strings.Compare(a.Path, b.Path) })
	t.nodes = slices.DeleteFunc(t.nodes, func(n *Node) bool {
		switch {
		case b.get(n.Path) != n:
			delete(b.nodes, n.Path) // get now rejects its descendants too, which sort later
		case within(n.Path, systemPath):
			t.reserved = append(t.reserved, n)
		default:
			return false
		}
		return true
	})
	return t
}
