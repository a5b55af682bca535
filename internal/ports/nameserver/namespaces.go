package nameserver

import (
	"context"
	"sync"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// namespaceLabel is the DNS label between a namespace's name and the domain. For example,
// web.service.pay.ns.coxswain is the service web in the namespace pay.
const namespaceLabel = "ns"

// followNamespaces maintains a catalog for each published namespace until ctx is done or c fails.
func (s *Server) followNamespaces(ctx context.Context, c *client.Client) error {
	records, err := recipes.NewCache(ctx, c, access.NamespaceRoot, recipes.SkipUnreadable())
	if err != nil {
		return err
	}
	defer records.Close()
	var followers sync.WaitGroup
	defer followers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stops := map[string]context.CancelFunc{}
	for {
		view, changed := records.View()
		published := s.catalog.publish(view)
		for name, stop := range stops {
			if published[name] == nil {
				stop()
				delete(stops, name)
			}
		}
		for name, catalog := range published {
			if stops[name] == nil {
				ctx, stop := context.WithCancel(ctx)
				stops[name] = stop
				followers.Go(func() {
					s.retry(ctx, func() error { return catalog.mirror(ctx, c, s.source, access.NamespacePath(name)) })
				})
			}
		}
		select {
		case <-changed:
		case <-records.Done():
			return records.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// publish updates c's namespaces from their records, and returns the catalog of each one that has
// DNS enabled. Existing catalogs are reused.
func (c *catalog) publish(records recipes.View) map[string]*catalog {
	published := map[string]*catalog{}
	for record := range records.Children(access.NamespaceRoot) {
		n, err := access.ParseNamespace(nodepath.Name(record.Path), string(record.Data))
		if err != nil || n.NoDNS {
			continue
		}
		published[n.Name], _ = c.namespace(n.Name)
		if published[n.Name] == nil {
			published[n.Name] = &catalog{domain: n.Name + "." + namespaceLabel + "." + c.domain}
		}
	}
	c.namespaces.Store(&published)
	return published
}

// namespace returns the catalog of a namespace, or nil. known is false until the namespaces have
// been loaded.
func (c *catalog) namespace(name string) (_ *catalog, known bool) {
	if all := c.namespaces.Load(); all != nil {
		return (*all)[name], true
	}
	return nil, false
}

// route selects the catalog for a name with the given labels: a namespace's, or c itself. It also
// returns the labels below that catalog's domain. The catalog is nil for an unknown namespace.
// ready is false while the services are still loading, or if they have moved to another cluster.
func (c *catalog) route(labels []string) (_ *catalog, below []string, ready bool) {
	n := len(labels)
	if n < 2 || labels[n-1] != namespaceLabel {
		return c, labels, c.loaded() && !c.moved("")
	}
	found, known := c.namespace(labels[n-2])
	return found, labels[:n-2], known && (found == nil || found.loaded() && !c.moved(access.NamespacePath(labels[n-2])))
}

// moved reports whether the services under prefix have moved to another cluster, in which case
// their absence here does not mean that they are gone.
func (c *catalog) moved(prefix string) bool {
	moves := c.moves.Load()
	return moves != nil && (*moves).Moved(prefix+layout.ServicesRoot)
}
