package replay

import (
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Scenarios spell out limits and names. With the product's constants, they would follow a change
// instead of catching it.

func filler(bytes int) string { return strings.Repeat("x", bytes) }

func create(path, data string) znode.Op { return createAs(znode.ModePersistent, path, data) }

func ephemeral(path, data string) znode.Op { return createAs(znode.ModeEphemeral, path, data) }

func sequential(path, data string) znode.Op {
	return createAs(znode.ModePersistentSequential, path, data)
}

func expiring(path, data string) znode.Op { return createAs(znode.ModePersistentTTL, path, data) }

// createAs creates a node and its parents. A TTL is one second.
func createAs(mode znode.Mode, path, data string) znode.Op {
	op := znode.Op{Kind: znode.OpCreate, Path: path, Data: []byte(data), Mode: mode, Flags: znode.CreateParents}
	if mode.Kind() == znode.TTL {
		op.TTLMS = 1000
	}
	return op
}

func set(path, data string) znode.Op {
	return znode.Op{Kind: znode.OpSet, Path: path, Data: []byte(data)}
}
func remove(path string) znode.Op       { return znode.Op{Kind: znode.OpDelete, Path: path} }
func removeTree(path string) znode.Op   { return znode.Op{Kind: znode.OpDeleteTree, Path: path} }
func check(path string) znode.Op        { return znode.Op{Kind: znode.OpCheck, Path: path} }
func read(path string) znode.Op         { return znode.Op{Kind: znode.OpRead, Path: path} }
func copyTree(path, to string) znode.Op { return znode.Op{Kind: znode.OpCopyTree, Path: path, To: to} }
func moveTree(path, to string) znode.Op { return znode.Op{Kind: znode.OpMoveTree, Path: path, To: to} }

func incr(path string, delta int64) znode.Op {
	return znode.Op{Kind: znode.OpIncr, Path: path, Delta: delta}
}

func setACL(path string, acl access.List) znode.Op {
	return znode.Op{Kind: znode.OpSetACL, Path: path, ACL: acl}
}

func guarded(op znode.Op, g znode.Guard) znode.Op {
	op.Guard = g
	return op
}

func withFlags(op znode.Op, flags znode.CreateFlags) znode.Op {
	op.Flags = flags
	return op
}

func allow(perms access.Perms, scheme, name string) access.List {
	return access.List{{Perms: perms, ID: access.ID{Scheme: scheme, Name: name}}}
}

func (r *run) stat(path string) znode.Stat {
	if n := r.s.Tree().Get(path); n != nil {
		return n.Stat()
	}
	return znode.Stat{}
}

func (r *run) randomGuard(path string) (g znode.Guard) {
	stat := r.stat(path)
	switch r.random.IntN(16) {
	case 0:
		return g.AndVersion(stat.Version + pick[int64](r, 0, 1))
	case 1:
		return g.AndCzxid(stat.Czxid + pick[znode.Zxid](r, 0, 1, 2) - 1)
	case 2:
		return g.AndMzxid(pick(r, stat.Mzxid, 1))
	case 3:
		return g.AndData([]byte(pick(r, "", "1")))
	}
	return g
}

func (r *run) randomACL() access.List {
	perms := access.Perms(r.random.IntN(32))
	return pick(r, nil, access.Open(), access.Creator(), allow(perms, "world", "anyone"), allow(perms, "user", "app"),
		allow(perms, "digest", "zk:hash"), allow(perms, "ip", "192.0.2.0/24"))
}

// randomOp returns an operation on some of paths. Few paths make for many conflicts.
func (r *run) randomOp(paths []string) znode.Op {
	path, data := pick(r, paths...), pick(r, "", "1", "22", filler(20))
	op := pick(r, set(path, data), set(path, data), remove(path), removeTree(path), check(path), read(path), incr(path, 5),
		copyTree(path, pick(r, paths...)), moveTree(path, pick(r, paths...)), setACL(path, r.randomACL()))
	if r.random.IntN(5) < 2 {
		op = createAs(pick[znode.Mode](r, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6), path, data)
		op.ACL = mostly(r, nil, r.randomACL())
	}
	op.Flags = pick[znode.CreateFlags](r, 0, 1, 1, 2, 4, 5)
	op.Guard, op.Null = r.randomGuard(path), r.oneIn(16)
	if r.oneIn(16) {
		op.Counters = &znode.Counters{Sequence: r.random.Int64N(5), Version: r.random.Int64N(5)}
	}
	return op
}

func (w *writer) randomWrite(paths ...string) {
	r := w.r
	switch r.random.IntN(8) {
	case 0:
		w.do(r.randomOp(paths), r.randomOp(paths))
	case 1:
		path := pick(r, paths...)
		conditions := []znode.Op{check("/"), guarded(check(path), pick(r, r.randomGuard(path), znode.Guard{}.AndAbsent()))}
		w.send(wire.Request{Kind: wire.Txn, If: conditions[r.random.IntN(2):], Ops: []znode.Op{r.randomOp(paths)}, Else: []znode.Op{r.randomOp(paths)}})
	case 2:
		w.overZooKeeper().do(r.randomOp(paths))
	default:
		w.do(r.randomOp(paths))
	}
}
