package wire

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
	"pgregory.net/rapid"
)

var (
	anyText = rapid.StringN(0, 60, 300)
	anyData = rapid.Map(rapid.SliceOfN(rapid.Byte(), 0, 400), func(b []byte) []byte {
		if len(b) == 0 {
			return nil
		}
		return b
	})
	anyTexts = rapid.SliceOfN(anyText, 0, 20)
)

func drawStat(t *rapid.T) znode.Stat {
	i, u := rapid.Int64(), rapid.Uint64()
	return znode.Stat{
		Czxid: znode.Zxid(u.Draw(t, "czxid")), Mzxid: znode.Zxid(u.Draw(t, "mzxid")), Pzxid: znode.Zxid(u.Draw(t, "pzxid")),
		CtimeMS: i.Draw(t, "ctime"), MtimeMS: i.Draw(t, "mtime"), Version: i.Draw(t, "version"), Cversion: i.Draw(t, "cversion"),
		Aversion: i.Draw(t, "aversion"), Owner: u.Draw(t, "owner"), DataLength: i.Draw(t, "length"), NumChildren: i.Draw(t, "children"),
		Kind: znode.Kind(rapid.Uint8().Draw(t, "kind")), TTLMS: i.Draw(t, "ttl"),
	}
}

func drawOp(t *rapid.T, kind znode.OpKind) znode.Op {
	op := znode.Op{Kind: kind, Path: anyText.Draw(t, "path")}
	data := func() {
		op.Null = rapid.Bool().Draw(t, "null")
		if !op.Null {
			op.Data = anyData.Draw(t, "data")
		}
	}
	switch kind {
	case znode.OpCreate:
		data()
		op.Mode = znode.Mode(rapid.Uint8().Draw(t, "mode"))
		op.TTLMS = rapid.Int64().Draw(t, "ttl")
		op.Flags = znode.CreateFlags(rapid.Uint8().Draw(t, "flags"))
		op.ACL = drawACL(t)
		return op
	case znode.OpIncr:
		op.Delta = rapid.Int64().Draw(t, "delta")
		op.Flags = znode.CreateFlags(rapid.Uint8().Draw(t, "flags"))
		if op.Flags != 0 {
			op.Mode, op.TTLMS, op.ACL = znode.Mode(rapid.Uint8().Draw(t, "mode")), rapid.Int64().Draw(t, "ttl"), drawACL(t)
		}
	case znode.OpSetACL:
		op.ACL = drawACL(t)
	case znode.OpRead:
		return op
	case znode.OpSet:
		data()
	case znode.OpCopyTree, znode.OpMoveTree:
		op.To = anyText.Draw(t, "to")
	}
	op.Guard = drawGuard(t)
	return op
}

func drawACL(t *rapid.T) (l access.List) {
	for range rapid.IntRange(0, 3).Draw(t, "entries") {
		l = append(l, access.Entry{Perms: access.Perms(rapid.Uint8().Draw(t, "perms")), ID: access.ID{Scheme: anyText.Draw(t, "scheme"), Name: anyText.Draw(t, "id")}})
	}
	return l
}

func drawGuard(t *rapid.T) (g znode.Guard) {
	maybe := func(name string) bool { return rapid.Bool().Draw(t, name) }
	if maybe("version") {
		g = g.AndVersion(rapid.Int64().Draw(t, "expected version"))
	}
	if maybe("more") {
		return g
	}
	if maybe("czxid") {
		g = g.AndCzxid(znode.Zxid(rapid.Uint64().Draw(t, "expected czxid")))
	}
	if maybe("mzxid") {
		g = g.AndMzxid(znode.Zxid(rapid.Uint64().Draw(t, "expected mzxid")))
	}
	if maybe("data") {
		g = g.AndData(anyData.Draw(t, "expected data"))
	}
	if maybe("absent") {
		g = g.AndAbsent()
	}
	return g
}

var allOps = []znode.OpKind{znode.OpCreate, znode.OpDelete, znode.OpSet, znode.OpCheck, znode.OpDeleteTree, znode.OpCopyTree, znode.OpMoveTree, znode.OpRead, znode.OpSetACL, znode.OpIncr}

func drawOps(t *rapid.T, kinds []znode.OpKind) []znode.Op {
	var ops []znode.Op
	for range rapid.IntRange(0, 8).Draw(t, "ops") {
		ops = append(ops, drawOp(t, rapid.SampledFrom(kinds).Draw(t, "op")))
	}
	return ops
}

// allKinds is every kind that there is, so that one that is added cannot be forgotten.
var allKinds = func() (all []Kind) {
	for k := range Kind(255) {
		if k.Known() {
			all = append(all, k)
		}
	}
	return all
}()

func drawRequest(t *rapid.T) Request {
	r := Request{
		Kind: rapid.SampledFrom(allKinds).Draw(t, "kind"),
		Xid:  Xid(rapid.Uint64().Draw(t, "xid")),
		Seq:  session.Seq(rapid.Uint64().Draw(t, "seq")),
		Ack:  session.Seq(rapid.Uint64().Draw(t, "ack")),
	}
	zxid := func(name string) znode.Zxid { return znode.Zxid(rapid.Uint64().Draw(t, name)) }
	if r.Kind.Read() && r.Kind != Sync && r.Kind != Outcomes && r.Kind != Changes {
		r.Level = Level(rapid.IntRange(0, 2).Draw(t, "level"))
		if r.Level == AtLeast {
			r.AtLeast = zxid("at least")
		}
		if r.Kind != MultiRead && r.Kind != Sessions {
			r.Path = anyText.Draw(t, "path")
		}
	}
	if r.Kind == Children || r.Kind == Ephemerals || r.Kind == List || r.Kind == Sessions || r.Kind == OwnedBy {
		r.Limit = rapid.IntRange(0, PageLimitMax).Draw(t, "limit")
		if r.Kind != Sessions {
			r.After = anyText.Draw(t, "after")
		}
	}
	if r.Kind == Children || r.Kind == List {
		r.WithStat, r.WithData = rapid.Bool().Draw(t, "stat"), rapid.Bool().Draw(t, "data")
		r.Leaves = r.Kind == Children && rapid.Bool().Draw(t, "leaves")
	}
	if r.Kind.Single() {
		r.Ops = []znode.Op{drawOp(t, znode.OpKind(r.Kind))}
	}
	switch r.Kind {
	case Multi:
		r.Ops = drawOps(t, allOps)
	case Txn:
		r.If, r.Ops, r.Else = drawOps(t, []znode.OpKind{znode.OpCheck}), drawOps(t, allOps), drawOps(t, allOps)
	case Import:
		r.Import = ImportPart{ID: rapid.Uint64().Draw(t, "id"), Part: rapid.Uint64().Draw(t, "part"), Last: rapid.Bool().Draw(t, "last"), Zxid: zxid("newest")}
		if rapid.Bool().Draw(t, "from etcd") {
			r.Import.Keyspace, r.Import.Reserve = "/etcd", zxid("reserve")
		}
		for range rapid.IntRange(0, 4).Draw(t, "nodes") {
			s := drawStat(t)
			n := znode.Record{
				Path: anyText.Draw(t, "path"), Czxid: s.Czxid, Mzxid: s.Mzxid, Pzxid: s.Pzxid, CtimeMS: s.CtimeMS, MtimeMS: s.MtimeMS,
				Version: s.Version, Created: s.Cversion, Aversion: s.Aversion, Kind: s.Kind, TTLMS: s.TTLMS, ACL: drawACL(t),
			}
			n.Null = rapid.Bool().Draw(t, "null")
			if !n.Null {
				n.Data = anyData.Draw(t, "data")
			}
			r.Import.Nodes = append(r.Import.Nodes, n)
		}
	case Changes:
		r.Path, r.Since, r.After = anyText.Draw(t, "path"), zxid("since"), anyText.Draw(t, "next")
	case Mirror:
		s := drawStat(t)
		r.Mirror = &MirrorCommand{Action: MirrorAction(rapid.Uint8().Draw(t, "action")), Path: anyText.Draw(t, "path"), Batch: MirrorBatch{
			Fence: zxid("fence"), To: Checkpoint{zxid("to"), anyText.Draw(t, "next"), rapid.Bool().Draw(t, "leases")},
			Deltas: []znode.Delta{{Op: znode.DeltaPut, Record: znode.Record{
				Path: anyText.Draw(t, "node"), Data: anyData.Draw(t, "data"), Version: s.Version, Created: s.Cversion, Kind: s.Kind, ACL: drawACL(t),
			}}},
		}}
	case KillSession, OwnedBy:
		r.Target = session.ID(rapid.Uint64().Draw(t, "target"))
	case List:
		r.AsOf = zxid("as of")
		r.WithACL = rapid.Bool().Draw(t, "with acl")
	case Sessions:
		r.AfterID = session.ID(rapid.Uint64().Draw(t, "after"))
	case Outcomes:
		r.Target = session.ID(rapid.Uint64().Draw(t, "target"))
		copy(r.Password[:], rapid.SliceOfN(rapid.Byte(), PasswordBytes, PasswordBytes).Draw(t, "password"))
		r.FromSeq = session.Seq(rapid.Uint64().Draw(t, "from"))
	case AddWatches:
		for range rapid.IntRange(0, 10).Draw(t, "watches") {
			w := WatchSpec{
				ID: WatchID(rapid.Uint64Min(1).Draw(t, "id")), Mode: WatchMode(rapid.IntRange(1, 2).Draw(t, "mode")),
				Options: WatchOptions(rapid.IntRange(0, 3).Draw(t, "options")), Path: anyText.Draw(t, "path"), FromNow: rapid.Bool().Draw(t, "from now"),
			}
			if !w.FromNow {
				w.Since = zxid("since")
			}
			r.WatchList = append(r.WatchList, w)
		}
	case Get, Exists, Children:
		r.Watch = rapid.Bool().Draw(t, "watch")
	case MultiRead:
		for range rapid.IntRange(0, 10).Draw(t, "reads") {
			r.Reads = append(r.Reads, Read{Kind(rapid.IntRange(32, 34).Draw(t, "read")), anyText.Draw(t, "path")})
		}
	case SetWatches:
		r.Since = znode.Zxid(rapid.Uint64().Draw(t, "since"))
		r.DataPaths, r.ExistPaths, r.ChildPaths = anyTexts.Draw(t, "data"), anyTexts.Draw(t, "exist"), anyTexts.Draw(t, "child")
	case Access:
		r.User, r.Want = anyText.Draw(t, "user"), access.Perms(rapid.Uint8().Draw(t, "want"))
	case RemoveWatch:
		r.WatchKind = WatchKind(rapid.IntRange(1, 3).Draw(t, "watch kind"))
		r.Path = anyText.Draw(t, "path")
		r.WatchID = WatchID(rapid.Uint64().Draw(t, "watch"))
	}
	return r
}

// drawResult draws the result of any operation, with what that operation has.
func drawResult(t *rapid.T) znode.Result {
	r := znode.Result{Path: anyText.Draw(t, "path"), Kind: rapid.SampledFrom(allOps).Draw(t, "op")}
	switch r.Kind {
	case znode.OpCreate, znode.OpSet, znode.OpCopyTree, znode.OpMoveTree, znode.OpRead, znode.OpSetACL, znode.OpIncr:
		r.Stat = drawStat(t)
	}
	switch r.Kind {
	case znode.OpCreate:
		r.Existed = rapid.Bool().Draw(t, "existed")
	case znode.OpRead:
		r.Existed = rapid.Bool().Draw(t, "is there")
		if r.Existed {
			r.Data = anyData.Draw(t, "data")
		}
	case znode.OpDeleteTree, znode.OpCopyTree, znode.OpMoveTree, znode.OpIncr:
		r.Count = rapid.Int64().Draw(t, "count")
	}
	return r
}
