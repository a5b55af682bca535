package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/znode"
)

const subtreesRoot = foreignPrefix + "subtrees"

// subtrees copies, moves and deletes subtrees, which package history does not model.
type subtrees struct {
	*servers
	data map[string]string // by path
}

func (s *servers) newSubtrees() *subtrees {
	m := &subtrees{servers: s}
	s.truth.observe(m.follow)
	return m
}

func (m *subtrees) change(ctx context.Context, c *client.Client) {
	fresh := subtreesRoot + oneOf(m.rng, "/a", "/a-", "/a/b", "/b")
	op := client.CreateOp(fresh+"/c/s", fmt.Append(nil, m.rng.Uint32()), client.Parents(), client.Sequential())
	if len(m.data) > 1 {
		old := oneOf(m.rng, slices.Sorted(maps.Keys(m.data))...)
		op = oneOf(m.rng, op, client.DeleteTreeOp(old), client.CopyTreeOp(old, fresh), client.MoveTreeOp(old, fresh))
	}
	_, _ = c.Multi(ctx, op) // follow checks any effect
}

func (m *subtrees) follow(s *step) {
	if len(s.changes) == 0 || !strings.HasPrefix(s.changes[0].Path, subtreesRoot) {
		return
	}
	before, op := m.data, m.truth.st.LastWrite().Ops[0]
	m.data = map[string]string{}
	for n := range walk(m.truth.st.Tree(), subtreesRoot) {
		m.data[n.Path()] = string(n.Data())
	}
	if op.Kind == znode.OpCreate {
		return
	}
	want := map[string]string{}
	for path, data := range before {
		within := strings.HasPrefix(path+"/", op.Path+"/")
		if !within || op.Kind == znode.OpCopyTree {
			want[path] = data
		}
		if within && op.Kind != znode.OpDeleteTree {
			want[op.To+path[len(op.Path):]] = data
		}
	}
	m.count("subtree operations")
	if _, overwrites := before[op.To]; overwrites || !maps.Equal(m.data, want) {
		m.fail("T1: %v of %s to %q turns %v into %v", op.Kind, op.Path, op.To, before, m.data)
	}
}
