package tenant

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestEffectOf(t *testing.T) {
	const (
		up   = `{"address":"a:1","health":"passing"}`
		down = `{"address":"a:1","health":"critical","note":"no report for 2s"}`
	)
	value := strings.Repeat("x", 1600)
	set := func(path, data string) znode.Op { return znode.Op{Kind: znode.OpSet, Path: path, Data: []byte(data)} }
	op := func(kind znode.OpKind, path string) znode.Op { return znode.Op{Kind: kind, Path: path} }
	tree := znode.NewTree()
	if _, _, err := tree.Apply(znode.Txn{Zxid: 1}, []znode.Op{
		{Kind: znode.OpCreate, Path: "/value", Data: []byte(value)},
		{Kind: znode.OpCreate, Path: "/up", Data: []byte(up)},
		{Kind: znode.OpCreate, Path: "/down", Data: []byte(down)},
		{Kind: znode.OpCreate, Path: "/lease", Data: []byte("me"), Mode: znode.ModePersistentTTL, TTLMS: 1000},
	}, nil, nil); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		then, otherwise []znode.Op
		want            Effect
	}{
		"bulk delete":           {then: []znode.Op{op(znode.OpDelete, "/up"), op(znode.OpDeleteTree, "/value")}, want: Relieves},
		"bulk delete, absent":   {then: []znode.Op{op(znode.OpDelete, "/up"), op(znode.OpDelete, "/absent")}},
		"bulk check":            {then: []znode.Op{op(znode.OpCheck, "/up")}},
		"delete and create":     {then: []znode.Op{op(znode.OpDelete, "/value"), op(znode.OpCreate, "/new")}},
		"delete or read":        {then: []znode.Op{op(znode.OpDelete, "/up")}, otherwise: []znode.Op{op(znode.OpRead, "/value")}},
		"shrink":                {then: []znode.Op{set("/value", value[:1400])}, want: Relieves},
		"shrink by a byte":      {then: []znode.Op{set("/value", value[1:])}},
		"shrink twice":          {then: []znode.Op{set("/value", ""), set("/value", value[:1400])}},
		"rewrite":               {then: []znode.Op{set("/value", value)}},
		"renew":                 {then: []znode.Op{op(znode.OpCheck, "/up"), set("/lease", "me")}, want: Relieves},
		"take over a lease":     {then: []znode.Op{set("/lease", "it")}},
		"turn critical":         {then: []znode.Op{set("/up", down)}, want: Relieves},
		"turn failing":          {then: []znode.Op{set("/up", strings.Replace(up, "passing", "failing", 1))}, want: Relieves},
		"turn critical, padded": {then: []znode.Op{set("/up", down+strings.Repeat(" ", noteBytesMax))}},
		"stay critical":         {then: []znode.Op{set("/down", down+" ")}},
		"turn passing":          {then: []znode.Op{set("/down", up)}},
		"set an absent node":    {then: []znode.Op{op(znode.OpCheck, "/up"), set("/absent", value)}, want: Probes},
		"probe and delete":      {then: []znode.Op{set("/absent", ""), op(znode.OpDelete, "/up")}},
	} {
		req := wire.Request{Kind: wire.Txn, Ops: c.then, Else: c.otherwise}
		if got := EffectOf(&req, ReleaseBytesMax+1, tree.Get); got != c.want {
			t.Errorf("%s: effect %d, want %d", name, got, c.want)
		}
	}
}

func TestBucketKeepsItsRateAndLetsSmallWritesPassABatch(t *testing.T) {
	const rate, each = 100, time.Second / 100
	for seed := range uint64(20) {
		var b bucket
		rng, passed, last := rand.New(rand.NewPCG(seed, 0)), 0, time.Duration(0)
		for now := time.Duration(0); now < time.Minute; now += time.Duration(rng.Int64N(int64(each) * int64(1+seed))) {
			operations := []int{1, 1, 1, 20, znode.MaxOps}[rng.IntN(5)]
			if b.take(now, rate, operations) {
				passed, last = passed+operations, now
			} else if operations == 1 && now-last >= each {
				t.Fatalf("seed %d: a single write was rejected %v after the previous one", seed, now-last)
			}
			if most := int((now+time.Second)/each) + znode.MaxOps; passed > most {
				t.Fatalf("seed %d: %d operations passed in %v, want at most %d", seed, passed, now, most)
			}
		}
		if passed < 59*rate {
			t.Errorf("seed %d: only %d operations passed in a minute", seed, passed)
		}
	}
}
