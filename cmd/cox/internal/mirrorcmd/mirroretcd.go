package mirrorcmd

import (
	"context"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/wire"
)

// keyspacesPerRead is how many namespaces are checked for etcd keys in one MultiRead.
const keyspacesPerRead = 100

// warnOfOmittedKeyspaces arranges for a mirror of /etcd to warn that it omits the etcd keys of
// namespaces, which are stored elsewhere. The check runs when m first connects to the source,
// because the source may be down at the start.
func warnOfOmittedKeyspaces(c *command.Call, m *mirror.Mirror) {
	path := m.Source.Path
	if !nodepath.Within(path, keyspace.Root("")) {
		return
	}
	if nodepath.Within(path, keyspace.At(keyspace.Root("")).Keys) {
		c.Out.Note("warning: %s does not contain etcd's leases; mirror %s, or a failover loses the leased keys", path, keyspace.Root(""))
	}
	var once sync.Once
	dial := m.Source.Dial
	m.Source.Dial = func(ctx context.Context) (*client.Client, error) {
		source, err := dial(ctx)
		if err != nil {
			return nil, err
		}
		once.Do(func() {
			// Spend at most half of the timeout on this check, so that the mirror has the rest.
			ctx, cancel := context.WithTimeout(ctx, c.Timeout/2)
			defer cancel()
			if omitted := withoutMirrored(c, ctx, namespacesWithKeys(ctx, source)); len(omitted) > 0 {
				c.Out.Note("warning: %s does not contain the etcd keys of %s; run a mirror for each, or a failover loses them",
					path, render.Some(omitted))
			}
		})
		return source, nil
	}
}

// namespacesWithKeys returns the names of the namespaces in which cl can see etcd keys.
func namespacesWithKeys(ctx context.Context, cl *client.Client) (names []string) {
	all, _ := cl.Namespaces(ctx) // a failed check must not stop the mirror
	for batch := range slices.Chunk(all, keyspacesPerRead) {
		var reads []client.ReadOp
		for _, n := range batch {
			reads = append(reads, client.ExistsOf(keyspace.At(keyspace.Root(n.Name)).Keys))
		}
		results, _, _ := cl.MultiRead(ctx, reads)
		for i, r := range results {
			if r.Err == nil && r.Stat.NumChildren > 0 {
				names = append(names, batch[i].Name)
			}
		}
	}
	return names
}

// withoutMirrored returns the paths of those namespaces whose etcd keys are not covered by any
// mirror in the standby cluster. If the standby cannot be queried, it returns all of them.
func withoutMirrored(c *command.Call, ctx context.Context, namespaces []string) (paths []string) {
	if len(namespaces) == 0 {
		return nil
	}
	var mirrors []wire.MirrorState
	if standby, err := c.Endpoint().Dial(ctx, c.Endpoint().Config()); err == nil {
		mirrors, _ = plumbing.Mirrors(ctx, standby, "/")
		// The error can be ignored: an unclosed session expires by itself.
		_ = standby.Close(ctx)
	}
	for _, name := range namespaces {
		keys := keyspace.At(keyspace.Root(name)).Keys
		if !slices.ContainsFunc(mirrors, func(m wire.MirrorState) bool { return nodepath.Within(keys, m.Path) }) {
			paths = append(paths, access.NamespacePath(name))
		}
	}
	return paths
}
