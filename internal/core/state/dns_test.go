package state

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestRaiseKeepsPublishingServices(t *testing.T) {
	const instance = "/services/web/web-1"
	for _, revoked := range []bool{false, true} {
		r := newReplicaAt(t, feature.DNSRole-1)
		ops := []znode.Op{
			{Kind: znode.OpCreate, Path: instance, Flags: znode.CreateParents},
			{Kind: znode.OpCreate, Path: access.Root, Data: []byte(access.Required), Flags: znode.CreateParents},
		}
		if revoked {
			ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: access.RoleRoot + "/" + access.DNSRole, Flags: znode.CreateParents})
		}
		r.write(r.openSuper("root"), wire.Multi, 1, ops...)
		r.do(func(b *Batch) { b.Raise(r.s.Level(), LevelFloor, goldenCluster) })
		if !r.s.Access().Required() || r.s.Publishes(instance) == revoked {
			t.Errorf("revoked %t: logins required %t, published %t", revoked, r.s.Access().Required(), r.s.Publishes(instance))
		}
	}
}
