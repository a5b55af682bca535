package state

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestDeleteOfReapedQueueSucceedsOnce(t *testing.T) {
	remove := func(path string) znode.Op { return znode.Op{Kind: znode.OpDelete, Path: path} }
	for name, test := range map[string]struct {
		level Level
		ops   []znode.Op
		want  wire.Code
	}{
		"items":         {feature.Recipes, []znode.Op{remove("/q/items")}, wire.CodeOK},
		"both nodes":    {feature.Recipes, []znode.Op{remove("/q/items"), remove("/q")}, wire.CodeOK},
		"tree":          {feature.Recipes, []znode.Op{{Kind: znode.OpDeleteTree, Path: "/q"}}, wire.CodeOK},
		"another queue": {feature.Recipes, []znode.Op{remove("/q/items"), remove("/other/items")}, wire.CodeNoNode},
		"guarded":       {feature.Recipes, []znode.Op{{Kind: znode.OpDelete, Path: "/q", Guard: znode.IfVersion(0)}}, wire.CodeNoNode},
		"with an ack":   {feature.Recipes, []znode.Op{{Kind: znode.OpCreate, Path: "/job"}, remove("/job"), remove("/q")}, wire.CodeOK},
		"with a check":  {feature.Recipes, []znode.Op{remove("/q/items"), {Kind: znode.OpCheck, Path: "/q"}}, wire.CodeNoNode},
		"higher level":  {feature.ExactDeletes, []znode.Op{remove("/q/items")}, wire.CodeNoNode},
		"lower level":   {feature.Recipes - 1, []znode.Op{remove("/q/items")}, wire.CodeNoNode},
	} {
		p := &producer{replica: newReplica(t)}
		p.found(test.level, ClusterID{1})
		p.commit(remove("/q/items/500-" + p.commit(putItem("/q/items/500-"))[0]))
		for _, path := range []string{"/q/items", "/q"} {
			p.do(func(b *Batch) { b.Reap(p.s.Tree().Get(path).Expiry()) })
		}
		p.restore(snapshotOf(t, p.s))
		for _, want := range []wire.Code{test.want, wire.CodeNoNode} {
			p.commit(test.ops...)
			if got := wire.OutcomeCode(p.s.outcome); got != want || p.s.Tree().Len() != 0 {
				t.Errorf("%s: got %v with %d nodes, want %v", name, got, p.s.Tree().Len(), want)
			}
		}
	}
}

func TestDeleteOfReapedQueueRemovesItsNewItems(t *testing.T) {
	p := &producer{replica: newReplica(t)}
	p.found(feature.Recipes, ClusterID{1})
	p.commit(znode.Op{Kind: znode.OpDelete, Path: "/q/items/500-" + p.commit(putItem("/q/items/500-"))[0]})
	for _, path := range []string{"/q/items", "/q"} {
		p.do(func(b *Batch) { b.Reap(p.s.Tree().Get(path).Expiry()) })
	}
	p.commit(znode.Op{Kind: znode.OpDelete, Path: "/q/items"}, putItem("/q/items/500-"), znode.Op{Kind: znode.OpDeleteTree, Path: "/q"})
	if got := wire.OutcomeCode(p.s.outcome); got != wire.CodeOK || p.s.Tree().Len() != 0 {
		t.Errorf("got %v with %d nodes", got, p.s.Tree().Len())
	}
}

func TestDeleteAboveReapedQueueSucceedsOnce(t *testing.T) {
	p := &producer{replica: newReplica(t)}
	p.found(feature.Recipes, ClusterID{1})
	p.commit(znode.Op{Kind: znode.OpDelete, Path: "/job/q/items/500-" + p.commit(putItem("/job/q/items/500-"))[0]})
	p.do(func(b *Batch) { b.Reap(p.s.Tree().Get("/job/q/items").Expiry()) })
	for _, want := range []wire.Code{wire.CodeOK, wire.CodeNoNode} {
		p.commit(znode.Op{Kind: znode.OpDeleteTree, Path: "/job"})
		if got := wire.OutcomeCode(p.s.outcome); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestReapedQueueIncludesOnlyContainersAboveIt(t *testing.T) {
	p := &producer{replica: newReplica(t)}
	p.found(feature.Recipes, ClusterID{1})
	number := p.commit(znode.Op{Kind: znode.OpCreate, Path: "/app"}, putItem("/app/7/q/items/500-"))[0]
	p.commit(znode.Op{Kind: znode.OpDelete, Path: "/app/7/q/items/500-" + number})
	p.do(func(b *Batch) { b.Reap(p.s.Tree().Get("/app/7/q/items").Expiry()) })
	if q := &p.s.reapedQueues; !q.Contains("/app/7") || q.Contains("/app") {
		t.Error("want the container /app/7, but not the persistent node /app")
	}
}

func TestRaiseForgetsReapedQueues(t *testing.T) {
	p := &producer{replica: newReplica(t)}
	p.found(feature.Recipes, ClusterID{1})
	p.commit(znode.Op{Kind: znode.OpDelete, Path: "/q/items/500-" + p.commit(putItem("/q/items/500-"))[0]})
	p.do(func(b *Batch) { b.Reap(p.s.Tree().Get("/q/items").Expiry()) })
	p.do(func(b *Batch) { b.Raise(feature.Recipes, feature.ExactDeletes, ClusterID{1}) })
	p.restore(snapshotOf(t, p.s))
	p.commit(znode.Op{Kind: znode.OpDelete, Path: "/q/items"})
	if got := wire.OutcomeCode(p.s.outcome); got != wire.CodeNoNode || p.s.reapedQueues.digest != 0 {
		t.Errorf("got %v, and the reaped paths have the digest %x", got, p.s.reapedQueues.digest)
	}
}

func TestReapedQueuesAreBounded(t *testing.T) {
	const paths = 2*reapedPathsMax + 1
	var q reapedQueues
	for i := range paths {
		q.add(fmt.Sprint(i))
	}
	for i := range paths {
		if q.Contains(fmt.Sprint(i)) != (i >= reapedPathsMax) {
			t.Fatalf("path %d is wrongly kept or dropped", i)
		}
		q.remove(fmt.Sprint(i))
	}
	if q.digest != 0 {
		t.Errorf("the digest of no paths is %x", q.digest)
	}
}
