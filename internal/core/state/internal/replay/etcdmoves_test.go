package replay

import (
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// etcdMoves imports from etcd, and then uses the keys with key grants.
func etcdMoves(r *run) {
	space := keyspace.At("/etcd")
	for range 40 {
		r.reset()
		r.apply("elected", func(b *state.Batch) { b.Elected(r.next()) })
		for range 6 {
			part := wire.ImportPart{
				Keyspace: mostly(r, "/etcd", "/app", team+"/etcd"), Zxid: mostly[znode.Zxid](r, 100, 1<<53, 1<<61), Reserve: pick[znode.Zxid](r, 0, 5),
				Nodes: []znode.Record{mostly(r,
					znode.Record{Path: space.Keys + "/" + pick(r, "a", "b", "c"), Czxid: 2, Mzxid: mostly[znode.Zxid](r, 3, 1<<60), Version: 1, Owner: pick[uint64](r, 0, 1)},
					znode.Record{Path: space.Lease(1), TTLMS: 60_000, TouchMS: mostly[int64](r, 59_000, 60_001)},
				)},
			}
			if marker := r.s.Tree().Get(space.Import()); marker != nil {
				part.Part = mostly(r, uint64(marker.Stat().Mzxid), 0, 1)
			}
			pick(r, r.admin, r.guest).importPart(part)
		}
		r.wait(2000)
		r.reap(space.Lease(1))
		r.restart()
		r.admin.put(roleRoot+"keys", mostly(r, "cdrw /etcd prefix=a\nr /etcd key=b", "r /app key=a", "r /etcd key=", "r /etcd key=%"))
		r.admin.put(userRoot+"app", "role keys")
		r.admin.put(accessRoot, "required")
		app := r.logIn("app")
		for range 20 {
			app.etcd(r.randomEtcdOp(1))
			app.do(znode.Op{Kind: pick(r, znode.OpCreate, znode.OpSet, znode.OpDelete), Path: pick(r, space.Keys+"/a", space.Keys+"/c", space.Lease(1))})
		}
	}
}
