package replay

import (
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

// queues numbers items, and nodes that only resemble them, with clocks that jump. It then deletes
// queues that were reaped.
func queues(r *run) {
	r.newCluster(feature.First)
	r.apply("raise", func(b *state.Batch) { b.Raise(feature.First, r.level, state.ClusterID{0: 1, 8: 2, 15: 3}) })
	r.openSessions()
	for step := range int64(200) {
		r.header.TimeMS = mostly(r, startMS+step/3, 0, startMS+100)
		prefix := mostly(r, "/q/items/500-", "/q/items/50-", "/q/items/5x0-", "/q/items/500-1", "/q/items/500", "/q/other/500-")
		put := createAs(mostly(r, znode.ModePersistentSequential, znode.ModeEphemeralSequential), prefix, "")
		put = withFlags(put, pick(r, znode.CreateContainers, znode.CreateParents, 0))
		mostly(r, r.guest, r.guest.overZooKeeper()).do(put, mostly(r, put, check("/absent")))
		if r.oneIn(5) {
			r.guest.do(removeTree("/q"))
		}
		if r.oneIn(40) {
			r.restart()
		}
	}
	for range 40 {
		r.guest.do(withFlags(createAs(znode.ModePersistent, "/done/items/job", ""), znode.CreateContainers), remove("/done/items/job"))
		r.reap("/done/items")
		r.reap("/done")
		r.restart()
		for range 3 {
			ops := []znode.Op{pick(r, remove("/done/items"), removeTree("/done")), pick(r, remove("/done"), check("/"), remove("/absent"))}
			mostly(r, r.guest, r.guest.overZooKeeper()).do(ops[:pick(r, 1, 2)]...)
		}
	}
}
