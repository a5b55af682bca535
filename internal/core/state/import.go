package state

import (
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// imported tracks the progress of an import ([wire.ImportPart]). Any other change to the nodes
// aborts it.
type imported struct {
	id    uint64 // 0 if there was no import, or it is forgotten; see followImport
	next  uint64 // number of the next expected part; 0 if the import was aborted
	ended bool   // the last part was applied
}

// underWay reports whether more parts may follow. Nodes do not expire meanwhile, because their
// children may still be missing.
func (i *imported) underWay() bool { return i.next != 0 && !i.ended }

// Importing reports whether an import is under way. [Batch.Reap] has no effect meanwhile.
func (s *State) Importing() bool { return s.imported.underWay() }

// ImportUnfinished reports whether the latest import is under way or was aborted.
func (s *State) ImportUnfinished() bool { return s.imported.id != 0 && !s.imported.ended }

// followImport aborts or forgets the import if changes affect any node other than the service's own
// (see [access.Reserved]).
func (s *State) followImport(changes []znode.Change) {
	switch {
	case s.imported.next == 0, !slices.ContainsFunc(changes, func(c znode.Change) bool { return !access.Reserved(c.Path) }):
	case s.has(feature.Aborts) && !s.imported.ended:
		s.imported.next = 0
	default:
		s.imported = imported{}
	}
}

// importPart applies a part of an import as one transaction.
func (s *State) importPart(by session.ID, p *wire.ImportPart) outcome {
	refuse := func(code wire.Code, detail string) outcome {
		return outcome{code: code, failed: &znode.Error{Path: "/", Detail: detail}}
	}
	i := &s.imported
	switch caller := s.caller(by); {
	case p.Keyspace != "":
		return failure(s.importEtcd(by, p))
	case p.ID == 0 && len(p.Nodes) == 0 && s.has(feature.Etcd):
		return failure(s.continueAfter(by, p.Zxid))
	case !caller.Administrator() && s.callers.table.Required():
		return refuse(wire.CodeNoAuth, "only administrators may import")
	case s.hasStandby():
		return refuse(wire.CodeNotEmpty, "the cluster has a standby subtree; "+s.promotionAdvice("promote it first"))
	case p.ID == 0:
		return refuse(wire.CodeBadArguments, "an import has an id other than 0")
	case p.Zxid > zxidMax:
		return refuse(wire.CodeBadArguments, "the other service cannot have zxid "+p.Zxid.String())
	case p.ID == i.id && p.Part < i.next:
		return outcome{} // a duplicate of an applied part
	case s.has(feature.Strict) && s.capacity > 0 && s.Footprint() > s.capacity:
		return outcome{code: wire.CodeNoSpace}
	case p.Part == 0 && !s.empty():
		return refuse(wire.CodeNotEmpty, "an import needs a cluster without nodes; delete them first, or make a new cluster")
	case p.Part > 0 && (p.ID != i.id || i.ended || p.Part != i.next):
		return refuse(wire.CodeBadArguments, "part "+strconv.FormatUint(p.Part, 10)+
			" cannot follow: somebody else has changed nodes since the import began, or a part is missing; delete all nodes and import again")
	}
	txn := s.txn(by)
	txn.Zxid = max(txn.Zxid, p.Zxid)
	// Skip ahead as after any break in history. The source may have issued zxids beyond p.Zxid, or
	// an earlier import of the same data may have used them.
	if s.has(feature.Strict) && p.Part == 0 {
		txn.Zxid = max(txn.Zxid, s.zxidAfterBreak(p.Zxid, s.header.TimeMS))
	}
	var failed *znode.Error
	if s.changes, failed = s.tree.Import(txn, p.Nodes, s.changes); failed != nil {
		failed.Index = 0 // an import has no operations; the path identifies the node
		return failure(failed)
	}
	s.commit(txn, s.changes)
	*i = imported{id: p.ID, next: p.Part + 1, ended: p.Last}
	s.breakHistory(Imported, "/", txn.Zxid)
	return outcome{}
}

// HadNodes reports whether the tree has ever contained a node other than the service's own.
func (s *State) HadNodes() bool {
	created := s.tree.Get("/").Created()
	if s.tree.Get(access.ReservedRoot) != nil {
		created--
	}
	return created > 0
}

// empty reports whether the tree contains only the service's own nodes.
func (s *State) empty() bool {
	own := int64(0)
	if top := nodepath.Parent(access.Root); s.tree.Get(top) != nil {
		below, _ := s.tree.Descendants(top)
		own = 1 + below
	}
	return s.tree.Len() == own
}
