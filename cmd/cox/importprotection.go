package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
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
func (p *importPlan) inspectDestination() error {
	cluster, err := p.call.cluster()
	if err != nil {
		return err
	}
	ctx, cancel := p.call.requestContext()
	defer cancel()
	who, err := cluster.WhoAmI(ctx)
	if err != nil {
		return err
	}
	p.destination = destination{mode: modeOf(who), namespaces: map[string]bool{}}
	for _, n := range p.file.Namespaces {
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
func (p *importPlan) wholePath(path string) string {
	return p.call.endpoint().wholePath(p.file.Path(&export.Node{Path: path}))
}

func (p *importPlan) inNamespace(wholePath string) (exists bool, err error) {
	name := string(namespace.At(wholePath))
	exists, known := p.destination.namespaces[name]
	if !known && name != "" {
		_, exists, err = p.call.lookUpNamespace(name)
		p.destination.namespaces[name] = exists
	}
	return exists, err
}

// lookUpNamespace returns the named namespace, if it exists. Its limits are zero if the user may read
// only a part of it.
func (c *call) lookUpNamespace(name string) (_ access.Namespace, exists bool, _ error) {
	cluster, err := c.cluster()
	if err != nil {
		return access.Namespace{}, false, err
	}
	ctx, cancel := c.requestContext()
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
func (p *importPlan) checkExposure(pair export.Pair) (err error) {
	n, path := pair.New, p.wholePath(pair.New.Path)
	if p.allowExposure || p.file.Foreign != "" || access.Reserved(path) || path == access.NamespaceParent && len(n.Data) == 0 {
		return nil
	}
	was := protection{p.file.Namespaced(n), p.file.Header.RequiredLogin(n), n.ACL}
	if p.file.Version == 1 {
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
		return fmt.Errorf("%s would be less protected: %s, or add --allow-exposure; nothing was imported", p.file.Path(n), why)
	}
	return nil
}

// createNamespaces creates the missing namespaces without quotas, which createQuotas sets later.
func (p *importPlan) createNamespaces() error {
	cluster, err := p.call.cluster()
	if err != nil {
		return err
	}
	for _, n := range p.destination.missing {
		ctx, cancel := p.call.requestContext()
		err := admin.NamespacesOf(cluster).Create(ctx, admin.NamespaceSpec{Namespace: n.Namespace(), PublishDNS: n.DNS})
		if err == nil {
			err = admin.ChangeQuota(ctx, cluster, access.NamespacePath(n.Name), func(q *access.Quota) { *q = access.Quota{Path: q.Path} })
		}
		cancel()
		if err != nil {
			return fmt.Errorf("cannot create namespace %s, which protects the file's nodes: %w", n.Name, err)
		}
		p.call.out.Note("created namespace %s; its members are not in the export", n.Name)
	}
	return nil
}

// isFresh reports whether n is a node that creating a namespace has created.
func (p *importPlan) isFresh(n *export.Node) bool {
	path := p.wholePath(n.Path)
	return nodepath.Parent(path) == access.NamespaceParent &&
		slices.ContainsFunc(p.fresh, func(fresh export.Namespace) bool { return fresh.Name == nodepath.Name(path) })
}
