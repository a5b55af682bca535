package state

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
)

// takesEffect applies an entry with header h and reports whether its command ran.
func takesEffect(s *State, h Header) bool {
	var b Batch
	b.Expire(1, 1)
	_, commands := s.Begin(b.Entry(nil, h))
	s.Step()
	return commands > 0
}

// Servers send ordered entries and restart, while the log picks recent entries at random and the
// state passes through snapshots.
func TestOrderModel(t *testing.T) {
	for seed := range uint64(100) {
		rng, s := rand.New(rand.NewPCG(seed, 0)), New()
		s.level = LevelNewest
		newest := []Header{{Server: 2, Boot: 1}, {Server: 1, Boot: 1}}
		effective := map[position]bool{}
		follows := func(h Header) bool { return h.Number == 1 || effective[position{h.Server, h.Boot, h.Number - 1}] }
		var sent []Header
		for step := range 300 {
			switch h := &newest[rng.IntN(len(newest))]; {
			case step == 150:
				var saved bytes.Buffer
				err := s.Snapshot().WriteTo(&saved, new(sync.Mutex), nil)
				if err == nil {
					s, err = Restore(&saved)
				}
				if err != nil {
					t.Fatal(err)
				}
			case rng.IntN(40) == 0:
				h.Boot, h.Number = h.Boot+1, 0
			case len(sent) == 0 || rng.IntN(5) == 0:
				if h.Number, h.Order = h.Number+1, OrderNext; follows(*h) && (h.Number == 1 || rng.IntN(2) == 0) {
					h.Order = OrderFirst
				}
				sent = append(sent, *h)
			default:
				e := sent[len(sent)-1-rng.IntN(min(len(sent), 8))]
				switch took := takesEffect(s, e); {
				case took && !follows(e):
					t.Fatalf("seed %d: %+v overtook its predecessor", seed, e)
				case took:
					effective[position{e.Server, e.Boot, e.Number}] = true
				case follows(e) && e.Boot == newest[2-e.Server].Boot:
					t.Fatalf("seed %d: %+v was skipped although it is in order", seed, e)
				}
			}
		}
	}
}

func TestOrderIsIgnoredBelowItsLevel(t *testing.T) {
	s := New()
	s.level = feature.Pipelined - 1
	before := s.Digest()
	for _, order := range []Order{OrderNext, OrderFirst} {
		if !takesEffect(s, Header{Server: 1, Boot: 1, Number: 5, Order: order}) || s.Digest() != before {
			t.Errorf("order %d changed how the entry is applied", order)
		}
	}
}

// The servers of a restored cluster may have lower boot numbers than their predecessors.
func TestOrderRestartsInRestoredCluster(t *testing.T) {
	s := New()
	s.level = LevelNewest
	for _, boot := range []session.Boot{9, 1} {
		takesEffect(s, Header{Server: 1, Boot: boot, Number: 1, Order: OrderFirst})
		if !takesEffect(s, Header{Server: 1, Boot: boot, Number: 2, Order: OrderNext}) {
			t.Errorf("boot %d: the second entry was skipped", boot)
		}
		if err := s.Refound(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDuplicateAttachKeepsLogin(t *testing.T) {
	for _, level := range []Level{feature.Pipelined - 1, feature.Pipelined} {
		v := newVisiting(t)
		v.step(func(b *Batch) { b.Raise(feature.ZooKeeper, level, goldenCluster) })
		attach := func(b *Batch) { b.Attach(v.id, session.Secret{1}, 2, &access.Identity{}, "") }
		v.step(attach)
		v.step(func(b *Batch) { b.Identify(v.id, 2, 1, &access.Identity{Super: true}) })
		before := v.s.Digest()
		v.step(attach)
		if kept := v.s.Digest() == before; kept != (level == feature.Pipelined) {
			t.Errorf("level %d: login kept = %t", level, kept)
		}
	}
}
