package replay

import (
	"fmt"

	"github.com/coxswain-io/coxswain/znode"
)

// jobKeys adds plain and delayed items with a few keys, and nodes that only resemble items.
func jobKeys(r *run) {
	for range 300 {
		put := mostly(r, sequential("/q/items/500-", "job"), create("/q/items/500-0000000000-delayed-0000000007", "job"),
			sequential("/q/other/500-", ""), ephemeral("/q/items/500-0000000001", ""), sequential("/namespaces/items/500-", ""))
		put = withFlags(put, mostly(r, znode.CreateKeyed|znode.CreateContainers, znode.CreateKeyed, znode.CreateKeyed|znode.CreateIfAbsent))
		put.Key = mostly(r, &znode.JobKey{Hash: [16]byte{pick[byte](r, 1, 2, 3)}, KeepMS: mostly[int64](r, 1000, 0, 1<<40)}, nil)
		r.guest.do(put, pick(r, incr("/n", 1), check("/"), check("/absent"), expiring(put.Path+"/not-due", "")))
		if r.oneIn(5) {
			r.guest.do(removeTree(pick(r, "/q", "/q/items", "/q/.keys")))
		}
		if r.oneIn(40) {
			r.restart()
		}
	}
}

// jobRecords cancels and acknowledges items that have keys, and adds error records below a quota.
func jobRecords(r *run) {
	r.setQuota("/q", "nodes 16 hard")
	for range 400 {
		name := fmt.Sprintf("500-%010d", r.random.IntN(8))
		item := "/q/items/" + name
		put := withFlags(create(item, "job"), znode.CreateKeyed|znode.CreateContainers)
		put.Key = &znode.JobKey{Hash: [16]byte{pick[byte](r, 1, 2, 3, 4)}, KeepMS: 100_000}
		record := withFlags(expiring("/q/.errors/"+mostly(r, name, "other"), "error"), znode.CreateContainers)
		r.guest.do(pick(r, put, put, record, record, ephemeral(item+"/claim", ""), removeTree(item), create("/q/"+name, ""), remove("/q/"+name)))
		if r.oneIn(40) {
			r.restart()
		}
	}
}
