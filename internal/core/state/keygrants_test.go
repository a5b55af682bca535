package state

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

func TestKeyGrantsNeedTheirLevel(t *testing.T) {
	put := []znode.Op{{Kind: znode.OpCreate, Path: access.RoleRoot + "/app", Data: []byte("r /etcd prefix=/app/")}}
	for level := feature.Access; level <= feature.Newest; level++ {
		failed := newReplicaAt(t, level).s.checkAccess(put)
		if level >= feature.KeyGrants && failed != nil ||
			level < feature.KeyGrants && (failed == nil || failed.Detail != `line 1: it must be "PERMISSIONS PATH"`) {
			t.Errorf("level %d: got %v", level, failed)
		}
	}
}
