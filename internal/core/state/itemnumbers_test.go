package state

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const itemsEpochMS = 1_800_000_000_000

func putItem(prefix string) znode.Op {
	return znode.Op{Kind: znode.OpCreate, Path: prefix, Mode: znode.ModePersistentSequential, Flags: znode.CreateContainers}
}

// producer writes to one cluster after another.
type producer struct {
	*replica
	id  session.ID
	seq session.Seq
}

func (p *producer) found(level Level, cluster ClusterID) {
	p.s = New()
	p.do(func(b *Batch) { b.Raise(feature.First, level, cluster) })
	p.id, p.seq = p.open(5000), 0
}

func (p *producer) restore(backup []byte) {
	var err error
	p.s, err = Restore(bytes.NewReader(backup))
	if err == nil {
		err = p.s.Refound()
	}
	if err != nil {
		p.t.Fatal(err)
	}
	p.id, p.seq = p.open(5000), 0
}

// commit returns the suffixes of the items that a transaction has created.
func (p *producer) commit(ops ...znode.Op) (numbers []string) {
	p.seq++
	p.s.Begin(p.entry(func(b *Batch) { b.Write(p.id, 0, wire.CodeOK, request(wire.Multi, p.seq, ops...)) }))
	for _, e := range p.s.Step() {
		for _, c := range e.Changes {
			if _, number, ok := strings.Cut(c.Path, "/500-"); ok && c.Type == znode.Created {
				numbers = append(numbers, number)
			}
		}
	}
	return numbers
}

// The model is a set: no number is issued twice by any copy of the data. Numbers also increase in
// name order, and with wrong clocks still do so within each cluster.
func TestItemNumbersMatchModel(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		wrongClocks := seed%2 == 1
		p := &producer{replica: newReplica(t)}
		p.found(feature.Recipes, ClusterID{1})
		backup, issued, last := snapshotOf(t, p.s), map[string]bool{}, ""
		for step := range int64(200) {
			p.header.TimeMS = itemsEpochMS + 10*step
			if wrongClocks {
				p.header.TimeMS += []int64{0, -50, 3_600_000}[rng.IntN(3)]
			}
			queue, cluster := fmt.Sprint("/q", rng.IntN(3)), p.s.Cluster()
			put := putItem(queue + "/items/500-")
			switch rng.IntN(20) {
			case 0, 1, 2:
				p.commit(znode.Op{Kind: znode.OpDeleteTree, Path: queue})
			case 3:
				p.commit(znode.Op{Kind: znode.OpMoveTree, Path: queue, To: fmt.Sprint("/q", rng.IntN(3))})
			case 4:
				p.commit(znode.Op{Kind: znode.OpSet, Path: queue + "/items", Counters: &znode.Counters{Sequence: 1 << 48}})
			case 5:
				before := p.s.tree.ItemTick()
				p.commit(put, znode.Op{Kind: znode.OpCheck, Path: "/absent"})
				if p.s.tree.ItemTick() != before {
					t.Fatalf("seed %d: a failed transaction has used a number", seed)
				}
			case 6:
				p.restoreFromSnapshot()
			case 7:
				backup = snapshotOf(t, p.s)
			case 8:
				p.header.TimeMS = itemsEpochMS + 10*step // the new identity derives from it
				p.restore(backup)
			case 9: // a standby or an import, which knows no earlier number
				p.found(feature.Recipes, ClusterID{0: 2, 15: byte(step + 1)})
			default:
				puts := slices.Repeat([]znode.Op{put}, []int{1, 1, 2, 120}[rng.IntN(4)])
				numbers := p.commit(puts...)
				if len(numbers) != len(puts) {
					t.Fatalf("seed %d: %d of %d puts succeeded", seed, len(numbers), len(puts))
				}
				for _, number := range numbers {
					if issued[number] || number <= last {
						t.Fatalf("seed %d: %s follows %s; issued before: %t", seed, number, last, issued[number])
					}
					issued[number], last = true, number
				}
			}
			if wrongClocks && p.s.Cluster() != cluster {
				last = ""
			}
		}
	}
}

func TestItemNumbersKeepTheirWidthWithAnyClock(t *testing.T) {
	p := &producer{replica: newReplica(t)}
	p.found(feature.Recipes, ClusterID{15: 7})
	var got []string
	for _, p.header.TimeMS = range []int64{0, itemsEpochMS - 1, 0, math.MaxInt64 - 1, 0} {
		got = append(got, p.commit(putItem("/q/items/500-"))...)
	}
	want := []string{"1577836800000000007", "1800000000000000007", "1800000000000010007", "9007199254740000007", "9007199254740010007"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlyQueueItemsAreNumberedByTheCluster(t *testing.T) {
	const prefix = "/q/items/500-"
	put, bare := putItem(prefix), create(prefix, znode.ModePersistentSequential)
	for name, c := range map[string]struct {
		op                               znode.Op
		persistent, zooKeeper, old, item bool
	}{
		"put":                       {op: put, item: true},
		"put, persistent parent":    {op: put, persistent: true, item: true},
		"create":                    {op: bare, item: true},
		"create, persistent parent": {op: bare, persistent: true},
		"ZooKeeper client":          {op: bare, zooKeeper: true},
		"previous level":            {op: put, old: true},
		"ephemeral":                 {op: create(prefix, znode.ModeEphemeralSequential)},
		"other name":                {op: putItem("/q/items/job-")},
		"longer name":               {op: putItem("/q/items/500-1")},
		"no name":                   {op: putItem("/q/items/")},
		"other parent":              {op: putItem("/q/old-items/500-")},
	} {
		p, level := &producer{replica: newReplica(t)}, feature.Recipes
		if c.old {
			level--
		}
		p.found(level, ClusterID{1})
		parent := create("/q/items", znode.ModeContainer)
		if c.persistent {
			parent.Mode = znode.ModePersistent
		}
		p.commit(create("/q", 0), parent)
		txn := p.s.txn(p.id)
		txn.ZooKeeper = c.zooKeeper
		results, _, err := p.s.tree.Apply(txn, []znode.Op{c.op}, nil, nil)
		if err != nil || (results[0].Path != c.op.Path+"0000000000") != c.item {
			t.Errorf("%s: got %v, %v", name, results, err)
		}
	}
}
