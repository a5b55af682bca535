package state

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
	"github.com/coxswain-io/coxswain/znode"
)

func TestOnlyExistingBucketKeepsClockRunning(t *testing.T) {
	const bucket = "/limiters/api"
	create := znode.Op{Kind: znode.OpCreate, Path: bucket, Data: []byte(`{"rate":0.00001,"burst":30,"cluster":9,"tokens":30}`), Flags: znode.CreateParents}
	take := znode.Op{Kind: znode.OpReserve, Path: bucket, Data: tokenbucket.Reserve(tokenbucket.Call{Tokens: 30})}
	remove := znode.Op{Kind: znode.OpDelete, Path: bucket}
	for name, test := range map[string]struct {
		ops  []znode.Op
		want bool
	}{
		"kept":           {[]znode.Op{{Kind: znode.OpCheck, Path: bucket}}, true},
		"moved":          {[]znode.Op{{Kind: znode.OpMoveTree, Path: "/limiters", To: "/moved"}}, true},
		"copy remains":   {[]znode.Op{{Kind: znode.OpCopyTree, Path: bucket, To: "/copy"}, remove}, true},
		"deleted":        {[]znode.Op{remove}, false},
		"parent deleted": {[]znode.Op{{Kind: znode.OpDeleteTree, Path: "/limiters"}}, false},
		"overwritten":    {[]znode.Op{{Kind: znode.OpSet, Path: bucket}}, false},
		"used, deleted":  {[]znode.Op{take, remove}, false},
	} {
		for _, level := range []Level{feature.Recipes, LevelNewest} {
			p := &producer{replica: newReplica(t)}
			p.found(level, ClusterID{1})
			p.commit(create, take)
			p.commit(test.ops...)
			p.do(func(b *Batch) { b.Expire(p.id, 1) })
			for _, when := range []string{"before", "after"} {
				if got := p.s.NeedsClock(); got != test.want {
					t.Errorf("%s, level %d, %s a restart: needs the clock: %t", name, level, when, got)
				}
				p.load(p.save())
			}
		}
	}
}
