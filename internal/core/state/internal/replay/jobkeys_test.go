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

// jobResults stores results and errors below a quota, also for nodes that only resemble items.
func jobResults(r *run) {
	const createResult = 16 // release 0.11.0, which recorded level 16, has no name for this flag
	r.setQuota("/q", "nodes 16 hard")
	for range 600 {
		name := fmt.Sprintf("500-%010d", r.random.IntN(8))
		item := mostly(r, "/q/items/"+name, "/q/items/~failed."+name+"-retry-0000000001.job", "/q/items/other", "/q/"+name)
		result := withFlags(expiring(item, "finished\nok"), mostly[znode.CreateFlags](r, createResult, createResult|znode.CreateIfAbsent, createResult|32))
		record := withFlags(expiring("/q/"+pick(r, ".errors", ".results")+"/"+name, "error"), znode.CreateContainers)
		put := withFlags(create(item, "job"), znode.CreateContainers)
		if r.oneIn(3) {
			r.guest.do(result, pick(r, removeTree(item), check("/"), check("/absent")))
		} else {
			r.guest.do(pick(r, put, put, record, ephemeral(item+"/claim", ""), removeTree(item), withFlags(create(item, ""), createResult)))
		}
		if r.oneIn(40) {
			r.restart()
		}
	}
}
