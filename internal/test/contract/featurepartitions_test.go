package contract

import "github.com/coxswain-io/coxswain/recipes"

// partitionHandover adds a Go member to a program that owns the partitions p and q. Once one is
// revoked, the program's work creates the node /NAME-PARTITION under its hold, and ends.
func partitionHandover(t *trial) string {
	p := t.start()
	p.send("& own $N a")
	p.await("^owning")
	p.await("^owning")
	member, err := recipes.NewPartitioner(t.operator, t.expand("/partitions/$N"), []string{"p", "q"}).Join(t.ctx, "b")
	t.ok("join", err)
	defer member.Close(t.ctx)
	select {
	case partition := <-member.C():
		defer partition.Release(t.ctx)
		return t.data("/$N-" + partition.Name)
	case <-t.ctx.Done():
		return "not handed over"
	}
}
