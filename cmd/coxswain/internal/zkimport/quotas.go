package zkimport

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/znode"
)

// quotaRoot holds the nodes in which ZooKeeper stores its quotas.
const quotaRoot = SystemRoot + "/quota"

// QuotasOf converts the nodes in /zookeeper/quota, given as data by path. It also returns the nodes
// whose quotas a cluster cannot represent. Both results are in the order of the nodes.
func QuotasOf(nodes map[string][]byte) (quotas []access.Quota, unsupported []Problem) {
	for _, path := range slices.SortedFunc(maps.Keys(nodes), nodepath.Compare) {
		if q, ok := zookeeper.QuotaOf(path, nodes[path]); !ok {
			reason := fmt.Sprintf("unsupported quota %q; limits must be at least 1, and not apply to %s", nodes[path], access.ReservedRoot)
			unsupported = append(unsupported, Problem{path, reason})
		} else if !q.None() {
			quotas = append(quotas, q)
		}
	}
	return quotas, unsupported
}

// IsAbout reports whether p is a problem that [Exceeded] found with q.
func (p Problem) IsAbout(q access.Quota) bool { return p.Path == quotaRoot+q.Path }

// Quotas is like [QuotasOf] for the quotas that are not skipped.
func (c *Copy) Quotas() (quotas []access.Quota, unsupported []Problem) {
	nodes := maps.Clone(c.quotaNodes)
	maps.DeleteFunc(nodes, func(path string, _ []byte) bool { return c.skips(path) })
	return QuotasOf(nodes)
}

// Exceeded returns the quotas whose subtrees are already above a hard limit. ZooKeeper does not
// enforce such limits by default, so applications would fail only after the move.
func Exceeded(quotas []access.Quota, nodes iter.Seq[*znode.Record]) (problems []Problem) {
	if len(quotas) == 0 {
		return nil
	}
	type usage struct{ nodes, bytes int64 }
	used := map[string]*usage{}
	for _, q := range quotas {
		used[q.Path] = new(usage)
	}
	for r := range nodes {
		for path := r.Path; path != "/"; path = nodepath.Parent(path) {
			if u := used[path]; u != nil {
				u.nodes++
				u.bytes += int64(len(r.Data))
			}
		}
	}
	for _, q := range quotas {
		if u := used[q.Path]; q.Nodes.Hard > 0 && u.nodes > q.Nodes.Hard || q.Bytes.Hard > 0 && u.bytes > q.Bytes.Hard {
			reason := fmt.Sprintf("the subtree's %d nodes and %d bytes exceed a hard limit, which coxswain would enforce", u.nodes, u.bytes)
			problems = append(problems, Problem{quotaRoot + q.Path, reason})
		}
	}
	return problems
}

func (c *Copy) writeQuotas(ctx context.Context, cl *client.Client) error {
	quotas, _ := c.Quotas()
	for _, q := range quotas {
		if err := admin.ChangeQuota(ctx, cl, q.Path, func(stored *access.Quota) { *stored = q }); err != nil {
			return fmt.Errorf("setting the quota of %s: %w", nodepath.Printable(q.Path), err)
		}
	}
	return nil
}

// compareQuotas adds the quotas that the cluster lacks to found. The cluster may have others, such
// as those of its namespaces.
func (c *Copy) compareQuotas(ctx context.Context, cl *client.Client, found *list) error {
	quotas, _ := c.Quotas()
	for _, q := range quotas {
		above, err := cl.Quotas(ctx, q.Path)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(above, func(u client.QuotaUse) bool { return u.Quota == q }) {
			found.add(q.Path, "has another quota")
		}
	}
	return nil
}
