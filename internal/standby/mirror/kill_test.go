package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
)

const (
	writers    = 4
	windowSize = 5 // items that each writer keeps
	ballast    = 3 // nodes of 1 MiB before and between the writers', so that a copy takes several batches
)

// A killTest writes to a source while its faults strike, and keeps comparing the target with the
// states that the source has had. It shares no code with the mirror.
type killTest struct {
	source, target client.Config
	killLeader     [2]func()            // of the source and the target; restarts it too
	startMirror    func() (kill func()) // starts a mirror that kill stops without notice
	pause          time.Duration        // between a writer's transactions, and between samples

	zxids   [writers][]client.Zxid // of each writer's transactions
	cuts    [][writers]int         // how many of them each sample of the target held
	resyncs int                    // samples during a reported resynchronization
}

func writerPath(w int) string { return fmt.Sprintf("%s/%d-writer", root, w) }

func aclOf(k int) access.List {
	return access.List{{Perms: access.All, ID: access.Anyone}, {Perms: access.Read, ID: access.ID{Scheme: access.User, Name: fmt.Sprint("u", k)}}}
}

// transaction returns transaction k of writer w, counted from 1.
func transaction(w, k int, zxid *client.Zxid) []client.Op {
	dir := writerPath(w)
	ops := []client.Op{
		client.IncrOp(dir, 1, client.WithZxid(zxid)),
		client.SetACLOp(dir, aclOf(k)),
		client.CreateOp(fmt.Sprint(dir, "/item-", k), fmt.Append(nil, k)),
		client.CreateOp(fmt.Sprint(dir, "/ephemeral-", k), nil, client.Ephemeral()),
	}
	if k > windowSize {
		ops = append(ops, client.DeleteOp(fmt.Sprint(dir, "/item-", k-windowSize)), client.DeleteOp(fmt.Sprint(dir, "/ephemeral-", k-windowSize)))
	}
	return ops
}

func describe(data string, version int, acl access.List) string {
	return fmt.Sprint(data, " ", version, " ", acl)
}

// expected returns the durable nodes after cut[w] transactions of each writer w.
func expected(cut [writers]int) map[string]string {
	nodes := map[string]string{}
	for w, n := range cut {
		nodes[writerPath(w)] = describe(fmt.Sprint(n), n, aclOf(n))
		for k := max(1, n-windowSize+1); k <= n; k++ {
			nodes[fmt.Sprint(writerPath(w), "/item-", k)] = describe(fmt.Sprint(k), 0, nil)
		}
	}
	return nodes
}

// sample compares one snapshot of the target with the state that its counters imply.
func (k *killTest) sample(ctx context.Context, c *client.Client) (cut [writers]int, err error) {
	before, err := Find(ctx, c, root)
	if err != nil {
		return cut, err
	}
	got, large := map[string]string{}, 0
	for e, err := range c.List(ctx, root, client.WithACLs()) {
		if errors.Is(err, client.ErrCompacted) { // the listing spanned a failover
			return cut, nil
		} else if err != nil {
			return cut, err
		}
		if len(e.Data) == 1<<20 {
			large++
		} else if e.Path != root {
			got[e.Path] = describe(string(e.Data), int(e.Stat.Version), e.ACL)
		}
	}
	after, err := Find(ctx, c, root)
	if err != nil {
		return cut, err
	}
	if !before.Checkpoint.Complete() || after.Resyncs != before.Resyncs {
		k.resyncs++
		return cut, nil
	}
	for w := range cut {
		_, _ = fmt.Sscan(got[writerPath(w)], &cut[w]) // the comparison catches a missing counter
	}
	if want := expected(cut); !maps.Equal(got, want) || large != ballast {
		return cut, fmt.Errorf("the target, with %d large nodes, is\n%v\nwant\n%v", large, got, want)
	}
	k.cuts = append(k.cuts, cut)
	return cut, nil
}

// checkCuts verifies that each sample held a prefix of the source's transactions.
func (k *killTest) checkCuts(t *testing.T) {
	for _, cut := range k.cuts {
		var newest client.Zxid
		for w, n := range cut {
			if n > 0 {
				newest = max(newest, k.zxids[w][n-1])
			}
		}
		for w, n := range cut {
			if n < len(k.zxids[w]) && k.zxids[w][n] < newest {
				t.Fatalf("the target held transaction %v without %v", newest, k.zxids[w][n])
			}
		}
	}
}

func dial(t testing.TB, config client.Config) *client.Client {
	config.SessionTimeout, config.RetryFor = time.Minute, time.Hour
	c, err := client.Dial(t.Context(), config)
	must(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

// run strikes with each of the four faults once per round, in random order.
func (k *killTest) run(t *testing.T, seed uint64, more func(round int) bool) {
	from, to, ctx := dial(t, k.source), dial(t, k.target), t.Context()
	value := make([]byte, 1<<20)
	create(t, from, root)
	for w := range writers {
		ops := []client.Op{client.CreateOp(writerPath(w), []byte("0"), client.WithACL(aclOf(0)))}
		if w < ballast {
			ops = append(ops, client.CreateOp(fmt.Sprintf("%s/%d-ballast", root, w), value))
		}
		_, err := from.Multi(ctx, ops...)
		must(t, err)
	}
	kill := k.startMirror()
	awaitNode(t, to, root, true)

	var stop atomic.Bool
	var load sync.WaitGroup
	loop := func(step func() error) {
		load.Go(func() {
			for !stop.Load() && sleep.For(ctx, k.pause) == nil {
				if err := step(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	defer load.Wait()
	defer stop.Store(true)
	for w := range writers {
		loop(func() error {
			var zxid client.Zxid
			_, err := from.Multi(ctx, transaction(w, len(k.zxids[w])+1, &zxid)...)
			k.zxids[w] = append(k.zxids[w], zxid)
			return err
		})
	}
	loop(func() error { _, err := k.sample(ctx, to); return err })

	r, rounds := rand.New(rand.NewPCG(seed, 0)), 0
	faults := []func(){k.killLeader[0], k.killLeader[1],
		func() { // two mirrors compete for a while
			earlier := kill
			kill = k.startMirror()
			time.Sleep(time.Duration(r.Int64N(int64(time.Second))))
			earlier()
		},
		func() {
			kill()
			for i := 0; rounds%4 == 0 && i <= watch.RingBytes/len(value); i++ { // the history overflows
				_, err := from.Set(ctx, root+"/0-ballast", value)
				must(t, err)
			}
			kill = k.startMirror()
		},
	}
	for ; more(rounds) && !t.Failed(); rounds++ {
		for _, i := range r.Perm(len(faults)) {
			time.Sleep(time.Duration(r.Int64N(int64(time.Second))))
			faults[i]()
		}
	}
	stop.Store(true)
	load.Wait()
	var final [writers]int
	transactions := 0
	for w := range final {
		final[w] = len(k.zxids[w])
		transactions += final[w]
	}
	testkit.Eventually(t, "convergence", func() bool {
		cut, err := k.sample(ctx, to)
		must(t, err)
		return cut == final
	})
	kill()
	k.checkCuts(t)
	m, _ := stateOf(t, to)
	if m.Resyncs == 0 {
		t.Error("the gap in the history was not reported")
	}
	t.Logf("seed %d: %d kills of each leader, %d of mirrors; %d transactions; %d samples equalled a past state, %d fell in the %d resynchronizations; converged",
		seed, rounds, 2*rounds, transactions, len(k.cuts), k.resyncs, m.Resyncs)
}

func TestKillsOnVirtualTime(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		source, target := servertest.StartVirtual(t, 3), servertest.StartVirtual(t, 3)
		k := killTest{source: configOf(source), target: configOf(target), pause: 50 * time.Millisecond}
		for i, c := range []*servertest.Cluster{source, target} {
			k.killLeader[i] = func() {
				leader := c.Leader()
				c.Kill(leader)
				c.Leader()
				c.Run(leader)
			}
		}
		k.startMirror = func() func() {
			r := start(t, sideOf(k.source), sideOf(k.target))
			return func() { must(t, r.stop()) }
		}
		k.run(t, 1, func(round int) bool { return round < 2 })
	})
}
