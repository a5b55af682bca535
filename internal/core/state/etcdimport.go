package state

import (
	"cmp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// importEtcd applies a part of an import from etcd as one transaction; see [wire.ImportPart]. Other
// clients keep working meanwhile, so quotas apply, and only the keyspace's history is broken.
func (s *State) importEtcd(by session.ID, p *wire.ImportPart) *znode.Error {
	txn, space := s.txn(by), keyspace.At(p.Keyspace)
	if p.Part == 0 {
		txn.Zxid = s.zxidAfterBreak(max(s.zxid, p.Zxid)+p.Reserve, s.header.TimeMS)
	}
	marker := s.tree.Get(space.Import())
	if err := s.checkEtcdImport(&txn, p, marker); err != nil {
		return err
	}
	s.limitSpace(&txn)
	txn.Headroom = false // it is kept for locks that are in use
	if len(s.mirrors) > 0 {
		txn.Veto = directWriter{s, txn.Caller, s.UserOf(by), nil}
	}
	var failed *znode.Error
	s.changes, failed = s.tree.Edit(txn, s.changes, func(e *znode.Editor) *znode.Error {
		for _, op := range etcdImportOps(space, p) {
			if err := e.Do(&op); err != nil {
				return err
			}
		}
		for i := 0; i < len(p.Nodes) && p.Part > 0; i++ {
			if err := s.importEtcdNode(e, space, marker.Stat(), txn.Zxid, &p.Nodes[i]); err != nil {
				return err
			}
		}
		return nil
	})
	if failed != nil {
		return failed
	}
	s.election.ImportedAt = cmp.Or(s.election.ImportedAt, txn.Zxid)
	s.commit(txn, s.changes)
	s.breakHistory(Imported, p.Keyspace, txn.Zxid)
	return nil
}

func (s *State) checkEtcdImport(txn *znode.Txn, p *wire.ImportPart, marker *znode.Node) *znode.Error {
	refuse := func(code znode.Code, detail string) *znode.Error {
		return &znode.Error{Code: code, Path: "/", Detail: detail}
	}
	switch {
	// The import raises the zxid for everyone. Without a login, it must stay exact in JSON.
	case !txn.Caller.Administrator() && (!s.Access().Unrestricted() || p.Part == 0 && txn.Zxid >= zxidEra):
		return refuse(znode.CodeNoAuth, "only administrators may import")
	case !keyspace.IsRoot(p.Keyspace), nodepath.Within(p.Keyspace, access.NamespaceParent) && s.Access().NamespaceAt(p.Keyspace) == "":
		return refuse(znode.CodeBadArguments, "the keyspace must be /etcd, or /namespaces/NAME/etcd for an existing namespace")
	case max(p.Zxid, p.Reserve) > zxidMax/4, p.Part == 0 && txn.Zxid > zxidMax:
		return refuse(znode.CodeBadArguments, "etcd cannot have revision "+p.Zxid.String())
	case p.ID != 0, p.Part == 0 && len(p.Nodes) != 1:
		return refuse(znode.CodeBadArguments, "an import from etcd has ID 0, and one node in its first part")
	case p.Part > 0 && (marker == nil || uint64(marker.Stat().Mzxid) != p.Part):
		return refuse(znode.CodeMismatch, "another import has replaced this one")
	}
	return nil
}

// etcdImportOps returns the operations that precede the nodes of p.
func etcdImportOps(space keyspace.Space, p *wire.ImportPart) (ops []znode.Op) {
	for _, path := range []string{space.Keys, space.Leases(), space.Compacted()} {
		ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: path, Flags: znode.CreateParents | znode.CreateIfAbsent})
	}
	// Compact all earlier revisions. The imported keys have old revisions, so a read at one of those
	// would find keys that did not exist then.
	ops = append(ops, znode.Op{Kind: znode.OpSet, Path: space.Compacted()})
	if p.Part == 0 {
		ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: space.Import(), Data: p.Nodes[0].Data})
	}
	return ops
}

// importEtcdNode imports a key or a lease in transaction zxid.
func (s *State) importEtcdNode(e *znode.Editor, space keyspace.Space, marker znode.Stat, zxid znode.Zxid, r *znode.Record) *znode.Error {
	node := znode.Record{Path: r.Path, CtimeMS: marker.CtimeMS, MtimeMS: marker.CtimeMS}
	switch in, isKey := keyspace.Of(r.Path); {
	case isKey && in == space && r.Czxid > 0 && r.Mzxid < marker.Czxid:
		if r.Owner != 0 && s.tree.Get(space.Lease(int64(r.Owner))) == nil {
			return nil // the lease has expired since an earlier part, and would have deleted the key
		}
		node.Data, node.Czxid, node.Mzxid, node.Version, node.Owner = r.Data, r.Czxid, r.Mzxid, r.Version, r.Owner
	case keyspace.IsLease(r.Path) && nodepath.Parent(r.Path) == space.Leases() && 0 <= r.TouchMS && r.TouchMS <= r.TTLMS:
		// The leader also times a TTL from the node's mzxid, which must therefore be current.
		node.Czxid, node.Mzxid, node.Version = marker.Czxid, zxid, 1
		node.Kind, node.TTLMS, node.TouchMS = znode.TTL, r.TTLMS, r.TouchMS
	default:
		return &znode.Error{Code: znode.CodeBadArguments, Path: "/", Detail: "the import has a node that is not a valid key or lease of its keyspace"}
	}
	node.Pzxid = node.Czxid
	return e.Import(node)
}
