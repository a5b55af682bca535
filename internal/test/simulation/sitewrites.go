package simulation

import (
	"context"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/recipes"
)

// queuePath is a queue within a site, which no random write touches.
const queuePath = "/queue"

// plant creates the site's root unless it exists, and a job.
func (s site) plant() bool {
	return s.setUp(func(ctx context.Context, c *client.Client) error {
		_, err := c.Multi(ctx, client.CreateOp(nodepath.Join(s.root, "a"), nil, client.Parents(), client.IfAbsent()),
			recipes.NewQueue(c, nodepath.Rebase(queuePath, "/", s.root)).PutOp(nil))
		return err
	})
}

// change makes a random write of any kind that a mirror must copy, or leave out.
func (s site) change(ctx context.Context, c *client.Client) {
	ops := []client.Op{s.drawChange()}
	for s.oneIn(4) {
		ops = append(ops, s.drawChange())
	}
	if s.oneIn(16) { // more than a batch holds, and than a batch may delete later
		ops = ops[:0]
		for parent := nodepath.Join(s.root, oneOf(s.rng, "b", "c")); len(ops) < 10; {
			ops = append(ops, client.CreateOp(parent+"/s", make([]byte, 150), client.Sequential(), client.Parents()))
		}
	}
	_, _ = c.Multi(ctx, ops...) // the truth shows what has happened
}

func (s site) drawChange() client.Op {
	fresh := s.root
	for range 1 + s.rng.IntN(3) {
		fresh = nodepath.Join(fresh, oneOf(s.rng, "a", "a-", "b", "c"))
	}
	old := fresh
	for n := range walk(s.truth.st.Tree(), nodepath.Join(s.root, oneOf(s.rng, "a", "a-", "b", "c"))) {
		if old == fresh || s.oneIn(4) {
			old = n.Path()
		}
	}
	data := fmt.Appendf(nil, "%0*d", oneOf(s.rng, 1, 1, 200), s.rng.IntN(3))
	switch n := s.rng.IntN(20); {
	case n < 4:
		return client.CreateOp(fresh, data, client.Parents())
	case n < 7:
		return client.CreateOp(old+"/s", data, client.Sequential())
	case n < 10:
		return client.CreateOp(fresh, data, oneOf(s.rng, client.Ephemeral(), client.Container(), client.TTL(shortTTLMax)))
	case n < 14:
		return client.SetOp(old, data)
	case n < 15:
		return client.SetACLOp(old, oneOf(s.rng, access.Open(), slices.Concat(access.Open(), access.List{{Perms: access.Read, ID: access.Anyone}})))
	case n < 17:
		return client.DeleteOp(old)
	}
	return oneOf(s.rng, client.DeleteTreeOp(old), client.MoveTreeOp(old, fresh), client.CopyTreeOp(old, fresh))
}
