package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

const workPath = "/work"

// ledger is who owns what by what members were told, and fails the test if that is wrong.
type ledger struct {
	t     *testing.T
	mu    sync.Mutex
	last  map[string]*recipes.Partition // the newest of each name
	owner map[string]string             // of those that are not given back yet

	killed string // a member whose session is ended by force: others may hear of that first
}

func newLedger(t *testing.T) *ledger {
	return &ledger{t: t, last: map[string]*recipes.Partition{}, owner: map[string]string{}}
}

func (l *ledger) take(member string, p *recipes.Partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if before := l.last[p.Name]; before != nil {
		if before.Context().Err() == nil && l.owner[p.Name] != l.killed {
			l.t.Errorf("%s gets %s, which is still owned by %s", member, p.Name, l.owner[p.Name])
		}
		if p.Fence() <= before.Fence() {
			l.t.Errorf("%s gets %s with fence %v after %v", member, p.Name, p.Fence(), before.Fence())
		}
	}
	l.last[p.Name], l.owner[p.Name] = p, member
}

func (l *ledger) kill(member string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.killed = member
}

func (l *ledger) giveBack(p *recipes.Partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last[p.Name] == p {
		delete(l.owner, p.Name)
	}
}

// owned is what each member owns for certain, in the order of names.
func (l *ledger) owned() map[string][]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string][]string{}
	for name, member := range l.owner {
		if l.last[name].Err() == nil {
			all[member] = append(all[member], name)
		}
	}
	return all
}

// fences are those of all that is owned for certain.
func (l *ledger) fences() map[string]client.Zxid {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string]client.Zxid{}
	for name := range l.owner {
		if p := l.last[name]; p.Err() == nil {
			all[name] = p.Fence()
		}
	}
	return all
}

// settled waits until n partitions are owned, each of the members has some, and nobody else any.
func (l *ledger) settled(n int, members ...string) {
	l.t.Helper()
	testkit.Eventually(l.t, fmt.Sprintf("%v own %d partitions", members, n), func() bool {
		sum, all := 0, l.owned()
		for _, member := range members {
			sum += len(all[member])
		}
		return sum == n && len(all) == len(members)
	})
}

// balanced waits until the members own equal shares of n partitions.
func (l *ledger) balanced(n int, members ...string) {
	l.t.Helper()
	testkit.Eventually(l.t, fmt.Sprintf("%v own equal shares of %d partitions", members, n), func() bool {
		all := l.owned()
		return !slices.ContainsFunc(members, func(member string) bool { return len(all[member]) != n/len(members) })
	})
}

func orders(n int) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf("orders/%d", i)
	}
	return all
}

// works is a member that does as it should: it works on what it gets until that is revoked or lost, and gives it back.
func works(l *ledger, c *client.Client, member string, partitions []string) *recipes.Partitions {
	l.t.Helper()
	own, err := recipes.NewPartitioner(c, workPath, partitions).Join(within(l.t), member)
	if err != nil {
		l.t.Fatal(err)
	}
	var working sync.WaitGroup
	working.Go(func() {
		for p := range own.C() {
			l.take(member, p)
			working.Go(func() {
				select {
				case <-p.Revoked():
				case <-p.Context().Done():
				}
				l.giveBack(p)
				// Without a server, Release returns before the partition is released, which then happens by itself.
				if err := p.Release(context.Background()); err != nil && !errors.Is(err, client.ErrClosed) && !errors.Is(err, client.ErrSuspect) {
					l.t.Error(err)
				}
			})
		}
	})
	l.t.Cleanup(func() { quit(l.t, own); working.Wait() })
	return own
}

func quit(t testing.TB, own *recipes.Partitions) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience) // also when the test is over
	defer cancel()
	if err := own.Close(ctx); err != nil {
		t.Error(err)
	}
}

// abandon is quit for a member that does not give back what it has.
func abandon(t testing.TB, own *recipes.Partitions) {
	t.Helper()
	over, cancel := context.WithCancel(context.Background())
	cancel()
	if err := own.Close(over); err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	quit(t, own)
}
