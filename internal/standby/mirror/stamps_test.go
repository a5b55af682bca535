package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// zxidsOf returns all zxids of the subtree, in the order of its paths.
func zxidsOf(t *testing.T, c *client.Client) (all []client.Zxid) {
	for e, err := range c.List(t.Context(), root, client.WithStats()) {
		must(t, err)
		all = append(all, e.Stat.Czxid, e.Stat.Mzxid, e.Stat.Pzxid)
	}
	return all
}

// interruptPromotion runs a switch-over until the target has taken one step of its promotion.
func interruptPromotion(t *testing.T, m *Mirror) {
	must(t, m.connected(t.Context(), func(l *link, ctx context.Context) error {
		s, err := newSwitchOver(ctx, l, patient)
		must(t, err)
		for next := freeze; next != promote; {
			must(t, s.read(ctx))
			next, _, err = plan(s.from, s.to)
			must(t, err)
			must(t, s.take(ctx, next))
		}
		return nil
	}))
}

func TestSwitchKeepsOrderOfZxids(t *testing.T) {
	for _, expires := range []bool{false, true} {
		t.Run(fmt.Sprint("expiry during the interruption=", expires), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p, ctx, r := newPair(t), t.Context(), rand.New(rand.NewPCG(1, 0))
				stale := p.source.Client(t, func(c *client.Config) { c.Level = client.Stale })
				if expires {
					create(t, p.from, root+"/delay", client.TTL(3*time.Second))
				}
				var paths []string
				for _, i := range r.Perm(60) { // long names need several steps
					paths = append(paths, create(t, p.from, fmt.Sprint(root, "/", i, strings.Repeat("x", 20_000))))
					_, err := p.from.Set(ctx, paths[r.IntN(len(paths))], nil)
					must(t, err)
				}
				m := p.mirror(t)
				interruptPromotion(t, m)
				if _, err := p.to.Set(ctx, root, nil); !errors.Is(err, client.ErrThrottled) {
					t.Fatalf("a write during the promotion returns %v", err)
				}
				awaitNode(t, stale, root+"/delay", false)
				want := zxidsOf(t, stale)
				must(t, m.Switch(ctx, patient))
				awaitNode(t, p.to, root+"/delay", false)
				got := zxidsOf(t, p.to)
				if slices.Min(got) <= slices.Max(want) || slices.Max(got) > p.to.LastZxid() {
					t.Errorf("the new zxids range from %v to %v", slices.Min(got), slices.Max(got))
				}
				for i := range want {
					for j := range i {
						if cmp.Compare(got[i], got[j]) != cmp.Compare(want[i], want[j]) {
							t.Fatalf("zxids %v and %v became %v and %v", want[i], want[j], got[i], got[j])
						}
					}
				}
			})
		})
	}
}

func TestSwitchKeepsRemainingTTL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const ttl = 12 * time.Second
		p, began := newPair(t), time.Now()
		create(t, p.from, root+"/delay", client.TTL(ttl))
		awaitNode(t, p.from, create(t, p.from, root+"/half", client.TTL(ttl/2)), false)
		must(t, p.mirror(t).Switch(t.Context(), patient))
		awaitNode(t, p.to, root+"/delay", false)
		if lived := time.Since(began); lived < ttl || lived > ttl+4*time.Second {
			t.Errorf("the node has lived for %v of virtual time", lived)
		}
	})
}

func TestPromotionRejectsInvalidStamps(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.mirror(t)
		record, _ := stateOf(t, p.to)
		for _, z := range [][4]znode.Zxid{{0, 1, 1, 1}, {2, 1, 2, 2}, {1, 1, 3, 2}, {1, 1, 1, 1 << 60}} {
			stamp := znode.Delta{Op: znode.DeltaStamp, Record: znode.Record{Path: "/", Czxid: z[0], Mzxid: z[1], Pzxid: z[2]}}
			err := plumbing.Mirror(t.Context(), p.to, wire.MirrorCommand{
				Action: wire.MirrorPromote, Path: root, Settled: record.Settled, Order: 1,
				Batch: wire.MirrorBatch{Fence: z[3], From: wire.Checkpoint{Next: "/"}, Deltas: []znode.Delta{stamp}},
			})
			if !errors.Is(err, client.ErrBadArguments) {
				t.Errorf("%v: %v", z, err)
			}
		}
	})
}

func TestSwitchNamesWhatStaysBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := p.mirror(t)
		create(t, p.from, "/beside", client.Ephemeral())
		create(t, p.from, root+"/inside", client.Ephemeral())
		var events string
		m.Notify = func(e Event) { events += e.Message + "\n" }
		if err := m.Switch(t.Context(), Patience{}); !errors.Is(err, ErrHolders) {
			t.Fatal(err)
		}
		if !strings.Contains(events, "again: /app/inside\n") || !strings.Contains(events, "west:7181: /beside\n") {
			t.Error(events)
		}
	})
}
