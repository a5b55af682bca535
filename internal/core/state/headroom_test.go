package state

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var claimOp = znode.Op{Kind: znode.OpCreate, Path: "/namespaces/ads/claim-", Mode: znode.ModeEphemeralSequential, Data: make([]byte, 4000)}

func TestHeadroomNeedsItsLevelAndSurvivesRestart(t *testing.T) {
	for rejection, exhaust := range map[wire.Code]func(*cluster){
		wire.CodeNoSpace: func(c *cluster) { c.do(func(b *Batch) { b.Beat(c.beats+1, true) }) },
		wire.CodeQuotaExceeded: func(c *cluster) {
			c.must(set(access.QuotaNode("/namespaces/ads"), access.Quota{Bytes: access.Limit{Hard: 1}}.String()))
		},
	} {
		c := newTeams(t, feature.Progress-1)
		exhaust(c)
		id := c.tryOpen(access.Identity{User: "ads0"})
		claim := func() wire.Code { return c.try(id, true, multi("", claimOp)) }
		if got := claim(); got != rejection {
			t.Errorf("below the level: %v, want %v", got, rejection)
		}
		c.do(func(b *Batch) { b.Raise(feature.Progress-1, feature.Progress, goldenCluster) })
		claims := 0
		for claims < 1000 && claim() == wire.CodeOK {
			claims++
		}
		c.load(c.save())
		if got := claim(); claims < 16 || got != rejection {
			t.Errorf("after %d claims and a restart: %v, want %v", claims, got, rejection)
		}
		c.must(set("/namespaces/ads/big", ""))
		if got := claim(); got != wire.CodeOK {
			t.Errorf("after space was freed at %v: %v", rejection, got)
		}
	}
}

func TestHeadroomLetsKeyedClaimsPassProducers(t *testing.T) {
	c := newTeams(t, LevelNewest)
	id := c.tryOpen(access.Identity{User: "ads0"})
	c.must(made("/namespaces/ads/item", string(make([]byte, 50_000))))
	put := multi("", znode.Op{Kind: znode.OpRead, Path: "/namespaces/ads/item"}, set("/namespaces/ads", ""))
	for i := 0; c.s.KeyRefusal("ads0", "new") == ""; i++ {
		c.try(id, true, multi(fmt.Sprint(i), put.Ops...))
	}
	c.do(func(b *Batch) { b.Beat(c.beats+1, true) })
	const path = "/namespaces/ads/item/claim"
	claim := multi("", create(path, znode.ModeEphemeral), put.Ops[0])
	if c.s.FitsKeyHeadroom("ads0", &put) {
		t.Error("a producer may use the headroom")
	}
	claims := 0
	for ; c.s.FitsKeyHeadroom("ads0", &claim); claims++ {
		claim.Idempotency = wire.Idempotency{Key: fmt.Sprint("claim", claims), Operation: "take"}
		for _, req := range []wire.Request{claim, multi(fmt.Sprint("release", claims), znode.Op{Kind: znode.OpDelete, Path: path})} {
			if got := c.try(id, true, req); got != wire.CodeOK {
				t.Fatalf("%s: %v", req.Idempotency.Key, got)
			}
		}
	}
	if claims < 1000 {
		t.Errorf("only %d claims", claims)
	}
}
