package exportcmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
)

// A protection describes who may read a node, apart from the roles of users.
type protection struct {
	namespaced     bool
	loginsRequired bool
	acl            access.List
}

// exposure returns why a node that had the protection was would be less protected with is, or "". A
// mirror applies the same rules.
func exposure(was, is protection) string {
	switch open := new(access.Table).Caller(access.Identity{}); {
	case was.namespaced && !is.namespaced:
		return "it was in a namespace; import it into one"
	case !was.namespaced && is.namespaced && was.acl != nil && !slices.Equal(was.acl, access.Open()):
		return "its ACL would have no effect in a namespace; import it outside namespaces"
	case was.loginsRequired && !is.loginsRequired && !is.namespaced && open.Allowed(access.Read, "/", is.acl):
		return "anonymous clients could read it, unlike in its source; run cox access required"
	}
	return ""
}

// A destination is what an import knows about the protection in its cluster.
type destination struct {
	mode       access.Mode
	namespaces map[string]bool // whether each namespace exists, or will once missing is created
	missing    []export.Namespace
}

func modeOf(who client.Identity) access.Mode {
	return access.Mode{Required: who.LoginRequired, Closed: who.Closed}
}

// inspectDestination finds the file's namespaces that the cluster lacks. The import creates those that
// keep their name.
func (p *ImportPlan) inspectDestination() error {
	cluster, err := p.Call.Cluster()
	if err != nil {
		return err
	}
	ctx, cancel := p.Call.RequestContext()
	defer cancel()
	who, err := cluster.WhoAmI(ctx)
	if err != nil {
		return err
	}
	p.destination = destination{mode: modeOf(who), namespaces: map[string]bool{}}
	for _, n := range p.File.Namespaces {
		path := p.wholePath(n.Path)
		switch exists, err := p.inNamespace(path); {
		case err != nil:
			return err
		case !exists && string(namespace.At(path)) == n.Name && (who.Administrator || !p.allowExposure):
			p.destination.namespaces[n.Name] = true
			p.destination.missing = append(p.destination.missing, n)
		}
	}
	return nil
}

// wholePath returns the path in the cluster of the file's node at the relative path.
func (p *ImportPlan) wholePath(path string) string {
	return p.Call.Endpoint().WholePath(p.File.Path(&export.Node{Path: path}))
}

func (p *ImportPlan) inNamespace(wholePath string) (exists bool, err error) {
	name := string(namespace.At(wholePath))
	exists, known := p.destination.namespaces[name]
	if !known && name != "" {
		_, exists, err = lookUpNamespace(p.Call, name)
		p.destination.namespaces[name] = exists
	}
	return exists, err
}

// lookUpNamespace returns the named namespace, if it exists. Its limits are zero if the user may read
// only a part of it.
func lookUpNamespace(c *command.Call, name string) (_ access.Namespace, exists bool, _ error) {
	cluster, err := c.Cluster()
	if err != nil {
		return access.Namespace{}, false, err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	var visible []client.NamespaceEntry
	view, err := cluster.Namespace(ctx, name)
	if err == nil {
		visible, err = view.Namespaces(ctx)
	}
	switch {
	case len(visible) > 0:
		return visible[0].Namespace, true, nil
	case err == nil, errors.Is(err, client.ErrNoAuth):
		return access.Namespace{Name: name, NoDNS: true}, true, nil
	case errors.Is(err, client.ErrNoNode):
		err = nil
	}
	return access.Namespace{}, false, err
}

// checkExposure fails if writing pair.New would make it less protected than it was in its source.
func (p *ImportPlan) checkExposure(pair export.Pair) (err error) {
	n, path := pair.New, p.wholePath(pair.New.Path)
	if p.allowExposure || p.File.Foreign != "" || access.Reserved(path) || path == access.NamespaceParent && len(n.Data) == 0 {
		return nil
	}
	was := protection{p.File.Namespaced(n), p.File.Header.RequiredLogin(n), n.ACL}
	if p.File.Version == 1 {
		was.acl = nil // the file does not say whether the ACL had an effect
	}
	is := protection{loginsRequired: p.destination.mode.RequiredAt(path), acl: n.ACL}
	if pair.Old != nil && !p.otherACL(pair) {
		is.acl = pair.Old.ACL
	}
	if is.namespaced, err = p.inNamespace(path); err != nil {
		return err
	}
	if why := exposure(was, is); why != "" {
		return fmt.Errorf("%s would be less protected: %s, or add --allow-exposure; nothing was imported", p.File.Path(n), why)
	}
	return nil
}

// createNamespaces creates the missing namespaces without quotas, which createQuotas sets later.
func (p *ImportPlan) createNamespaces() error {
	cluster, err := p.Call.Cluster()
	if err != nil {
		return err
	}
	for _, n := range p.destination.missing {
		ctx, cancel := p.Call.RequestContext()
		err := admin.NamespacesOf(cluster).Create(ctx, admin.NamespaceSpec{Namespace: n.Namespace(), PublishDNS: n.DNS})
		if err == nil {
			err = admin.ChangeQuota(ctx, cluster, access.NamespacePath(n.Name), func(q *access.Quota) { *q = access.Quota{Path: q.Path} })
		}
		cancel()
		if err != nil {
			return fmt.Errorf("cannot create namespace %s, which protects the file's nodes: %w", n.Name, err)
		}
		p.Call.Out.Note("created namespace %s; its members are not in the export", n.Name)
	}
	return nil
}

// isFresh reports whether n is a node that creating a namespace has created.
func (p *ImportPlan) isFresh(n *export.Node) bool {
	path := p.wholePath(n.Path)
	return nodepath.Parent(path) == access.NamespaceParent &&
		slices.ContainsFunc(p.fresh, func(fresh export.Namespace) bool { return fresh.Name == nodepath.Name(path) })
}
