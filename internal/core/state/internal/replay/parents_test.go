package replay

import (
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
	"github.com/coxswain-io/coxswain/znode"
)

// parents creates nodes and reserves tokens where recipes have left their missing parents.
func parents(r *run) {
	for range 300 {
		path := pick(r, "/a", "/a/b", "/a/items")
		absent := createAs(mostly(r, znode.ModePersistent, znode.ModeContainer, znode.ModeEphemeral), path, "")
		absent.Flags, absent.Provisional = znode.CreateIfAbsent, r.oneIn(4)
		request := tokenbucket.Reserve(tokenbucket.Call{Tokens: 1})
		request = mostly(r, tokenbucket.WithLimit(request, mostly(r, 2.0, 0), 3), request, tokenbucket.SetLimit(1, 1))
		child := withFlags(sequential(path+"/500-", ""), znode.CreateContainers)
		reserve := znode.Op{Kind: znode.OpReserve, Path: path, Data: request}
		if node := r.s.Tree().Get(path); node != nil && !r.oneIn(4) {
			reserve.Guard = znode.Guard{}.AndCzxid(node.Stat().Czxid)
		}
		r.guest.do(pick(r, child, child, absent, reserve, removeTree("/a")), mostly(r, read(path), check("/absent")))
		if r.oneIn(40) {
			r.restart()
		}
	}
}
