package native

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// namespacesPageMax is the most namespaces in one page, which bounds how long the state lock is
// held.
const namespacesPageMax = 250

// Tenants reports usage that is local to this server.
type Tenants interface {
	Describe(*state.State, access.Namespace) wire.NamespaceEntry
	Traffic(namespace string) []wire.TrafficSample // "" selects the whole server
}

func seesNamespace(caller *access.Caller, name string) bool {
	return caller.Allowed(access.Read, access.NamespacePath(name), nil)
}

// namespaces serves one page of the visible namespaces, or the namespace that contains a path.
func (r *Responder) namespaces(req *wire.Request) {
	st := r.view.State
	candidates := st.Namespaces(req.After)
	if req.Path != "/" {
		n, ok := st.Access().Namespace(st.Access().NamespaceAt(req.Path))
		if !ok {
			r.fail(wire.CodeNoNode, &znode.Error{Path: req.Path, Detail: "no such namespace"})
			return
		}
		if !seesNamespace(r.view.Caller, n.Name) {
			r.fail(wire.CodeNoAuth, &znode.Error{Path: req.Path, Detail: "this needs the role " + n.Name + " or " + n.ReaderRole()})
			return
		}
		candidates = slices.Values([]access.Namespace{n})
	}
	var entries []wire.NamespaceEntry
	p := newPage(min(cmp.Or(req.Limit, namespacesPageMax), namespacesPageMax))
	for n := range candidates {
		if !seesNamespace(r.view.Caller, n.Name) {
			continue
		}
		if p.full(0) {
			break
		}
		entries = append(entries, r.Tenants.Describe(st, n))
	}
	r.out = wire.AppendNamespacesReply(r.out, r.xid, r.zxid, entries, p.more)
}

// usage serves the fullest quotas at or below path, and the traffic of its namespace or the server.
func (r *Responder) usage(tree *znode.Tree, path string) {
	quotas := slices.DeleteFunc(tree.AllQuotas(), func(q znode.QuotaUse) bool {
		return !nodepath.Within(q.Path, path) || !visible.Path(r.view.Caller, tree, q.Path)
	})
	slices.SortStableFunc(quotas, func(a, b znode.QuotaUse) int { return cmp.Compare(b.Fullness(), a.Fullness()) })
	report := wire.UsageReport{Quotas: quotas[:min(len(quotas), wire.UsageEntriesMax)]}
	name, root := r.view.State.Access().NamespaceAt(path), "/"
	if name != "" {
		root = access.NamespacePath(name)
	}
	if visible.Path(r.view.Caller, tree, root) {
		report.Traffic = r.Tenants.Traffic(name)
	}
	r.out = wire.AppendUsageReply(r.out, r.xid, r.zxid, &report)
}
