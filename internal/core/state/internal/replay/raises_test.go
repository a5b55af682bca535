package replay

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/znode"
)

// raises raises the sequence counters of each kind of node, with and without permission.
func raises(r *run) {
	r.admin.each(create("/plain", ""), create("/read-only", ""), setACL("/read-only", allow(access.Read, "world", "anyone")),
		ephemeral("/ephemeral", ""), expiring("/expiring", ""), createAs(znode.ModeContainer, "/container", ""),
		withFlags(create("/q/items/other", ""), znode.CreateContainers))
	for range 400 {
		path := pick(r, "/", "/plain", "/read-only", "/ephemeral", "/expiring", "/container", "/q/items", "/absent", accessRoot)
		counters := &znode.Counters{Sequence: mostly(r, r.random.Int64N(1000), -1, 0, 1<<48+1)}
		raise := znode.Op{Kind: znode.OpRaise, Path: path, Counters: counters}
		pick(r, r.admin, r.guest).do(raise, mostly(r, check("/"), check("/absent"), sequential("/plain/n-", "")))
		if r.oneIn(40) {
			r.restart()
		}
	}
}
