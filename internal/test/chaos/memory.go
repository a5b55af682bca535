package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

const (
	ballastRoot       = "/chaos-ballast"
	ballastValueBytes = 256 << 10
	// A ballast session has about 4 MiB of watches, which their long paths make quick to set.
	ballastWatches, ballastPathBytes = 1000, 3900

	// fullMin is how long the servers stay full, so that a rejected session would expire.
	fullMin = residentTimeout + 5*time.Second
	// cutEvery is how often the Java sessions lose their connections meanwhile.
	cutEvery = 7 * time.Second
)

// hurtAtMemoryLimit is like hurt, but first fills the servers with watches and data until they reject
// both. The sessions that fill them fail over like any other, and cannot all fit. Afterwards it heals
// the cluster and frees the memory.
func (r *run) hurtAtMemoryLimit(ctx context.Context, plan []episode) error {
	var ballast []*client.Client
	defer func() {
		for _, c := range ballast {
			c.Detach()
		}
	}()
	if err := r.site.awaitWritable(ctx); err != nil {
		return err
	}
	early := r.site.rng.IntN(r.MemoryLimit / 4 / ballastValueBytes)
	if err := r.addData(ctx, early); err != nil {
		return fmt.Errorf("adding data: %w", err)
	}
	for i := range r.Servers {
		for _, g := range r.residents {
			sessions, err := r.addWatches(ctx, g, i)
			ballast = append(ballast, sessions...)
			if err != nil {
				return fmt.Errorf("adding watches: %w", err)
			}
		}
	}
	if err := r.addData(ctx, r.MemoryLimit/ballastValueBytes); !errors.Is(err, client.ErrNoSpace) {
		return fmt.Errorf("adding data until it is rejected: %v", err)
	}
	r.Tell("  the servers are full: %d MiB of data before the watches, and %d sessions", early*ballastValueBytes>>20, len(ballast))
	r.summary.Mixed["memory filled"]++

	stop, full := r.disturbResidents(ctx), time.After(fullMin)
	err := errors.Join(r.hurt(ctx, plan), r.site.heal())
	select {
	case <-full:
	case <-ctx.Done():
	}
	stop()

	ctx, cancel := context.WithTimeout(ctx, residentWait)
	defer cancel()
	// Close does not wait for a session that is still reconnecting after an outage.
	reconnected := onEach(ballast, func(c *client.Client) error { return c.Sync(ctx) })
	r.checkPeaks()
	closed := onEach(ballast, func(c *client.Client) error { return c.Close(ctx) })
	if err := errors.Join(reconnected, closed, r.clear(ctx, ballastRoot)); err != nil {
		r.site.found = append(r.site.found, "a full cluster could not be repaired: "+err.Error())
	}
	return err
}

func onEach(clients []*client.Client, f func(*client.Client) error) error {
	var all errgroup.Group
	for _, c := range clients {
		all.Go(func() error { return f(c) })
	}
	return all.Wait()
}

func (r *run) addData(ctx context.Context, values int) error {
	value := make([]byte, ballastValueBytes)
	for range values {
		if _, _, err := r.client.Create(ctx, ballastRoot+"/n-", value, client.Parents(), client.Sequential()); err != nil {
			return err
		}
	}
	return nil
}

// addWatches opens sessions of g's user on server i until one of their watches is rejected.
func (r *run) addWatches(ctx context.Context, g *residents, i int) (sessions []*client.Client, _ error) {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	for {
		c, err := r.dialAs(ctx, g.user, i)
		if err != nil {
			return sessions, err
		}
		sessions = append(sessions, c)
		var adding errgroup.Group
		adding.SetLimit(250)
		for n := range ballastWatches {
			adding.Go(func() error {
				path := fmt.Sprintf("%s/%v-%0*d", g.root, c.Session().ID, ballastPathBytes, n)
				_, _, err := c.Exists(ctx, path, client.AtLevel(client.Session), client.WithWatch(new(*client.Watch)))
				return err
			})
		}
		if err := adding.Wait(); err != nil {
			if strings.Contains(err.Error(), "--memory-limit") {
				err = nil
			}
			return sessions, err
		}
	}
}

// disturbResidents changes their nodes and cuts their connections until stop is called.
func (r *run) disturbResidents(ctx context.Context) (stop func()) {
	stopped, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, g := range r.residents {
		rng := rand.New(rand.NewPCG(r.site.rng.Uint64(), 0))
		running.Go(func() {
			for pass(stopped, 4*holderThink) == nil {
				_ = g.touch(ctx, rng.IntN(residentNodes), 10) // the check reads what was applied
			}
		})
		running.Go(func() {
			for pass(stopped, cutEvery) == nil {
				_, _ = g.ask("cut") // the check notices an exit
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// checkPeaks checks that each server would have fit a container that gives it its limit by default.
func (r *run) checkPeaks() {
	for i := range r.Servers {
		peak, err := testkit.PeakResidentBytes(r.site.cluster.PID(i))
		if err != nil {
			continue // it has exited, which the round reports
		}
		r.summary.Processes.RSSMax = max(r.summary.Processes.RSSMax, peak>>10)
		if container := int64(r.MemoryLimit) / 9 * 10; peak > container {
			r.site.found = append(r.site.found, fmt.Sprintf("server %d has had %d MiB resident, more than a container of %d MiB", i+1, peak>>20, container>>20))
		}
	}
}

// checkResidents returns the violations that the residents have suffered.
func (r *run) checkResidents(ctx context.Context) (found []string) {
	for _, g := range r.residents {
		if err := g.check(ctx); err != nil {
			found = append(found, fmt.Sprintf("the sessions of %s: %v", g.user, err))
		}
		r.summary.Mixed["watches that fit nowhere"] += int(g.rejected.Swap(0))
	}
	return found
}
