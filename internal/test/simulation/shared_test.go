//go:build deterministic

package simulation

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	sharers     = 3 // processes that have the session
	sharedCalls = 3 // that each makes at the same time
	sharedFor   = 5 * time.Second
	sharedRoot  = "/shared"
)

// sharing is processes that take one session from each other in the middle of writes, see [client.Handover.Lasting].
type sharing struct {
	c *servers

	session client.Handover
	fates   []fate // of the writes, by the number that is the value of their nodes
}

type fate int

const (
	unknown fate = iota
	acknowledged
	notApplied
)

// TestSharedSession: under faults, a write of a session that several processes have at once is applied at most once, exactly once if it was
// acknowledged, and never if its client says so.
func TestSharedSession(t *testing.T) {
	overSeeds(t, (*runs+9)/10, func(t *testing.T, cfg Config) *Result { return simulate(t, cfg, share) }, "session moves")
}

func share(_ *testing.T, c *cluster) {
	s := &sharing{c: newServers(c, state.New())}
	if !c.found(3) || !s.c.prepare(state.LevelNewest) { // sharing needs access control
		return
	}
	judge, err := s.c.dial(context.Background(), "judge", client.Config{SessionTimeout: sessionTimeout, Renew: true})
	if err == nil {
		defer judge.Close(context.Background())
		_, _, err = judge.Create(context.Background(), sharedRoot, nil)
	}
	if err != nil {
		c.fail("%v", err)
		return
	}
	ctx, stop := context.WithTimeout(context.Background(), sharedFor)
	defer stop()
	var working sync.WaitGroup
	for range sharers {
		host := c.newClientHost()
		working.Go(func() {
			for ctx.Err() == nil {
				s.work(ctx, host)
			}
		})
	}
	time.Sleep(sharedFor / 5) // without faults, the session is certain to move
	c.disturb(ctx, slices.Concat(machineFaults, serverFaults), false)
	working.Wait()
	if c.heals() {
		s.compare(judge)
	}
}

// work takes the session and writes until another process has it, or until the process has had enough.
func (s *sharing) work(ctx context.Context, host string) {
	time.Sleep(s.c.about(thinkMean / 2))
	h := s.session
	cl, err := s.c.dial(ctx, host, client.Config{SessionTimeout: sessionTimeout, Handover: h})
	switch {
	case errors.Is(err, client.ErrSessionExpired):
		if s.session == h {
			s.session = client.Handover{}
		}
		return
	case err != nil:
		return
	case h.IsZero():
		h, err := cl.Export(ctx)
		if err == nil && s.session.IsZero() {
			s.session = h.Lasting()
		}
		cl.Detach()
		return
	}
	defer cl.Detach()
	var calls sync.WaitGroup
	for range sharedCalls {
		calls.Go(func() {
			for range 10 {
				if state, _ := cl.State(); state.Final() || ctx.Err() != nil {
					return
				}
				s.write(ctx, cl)
			}
		})
	}
	calls.Wait()
	if errors.Is(cl.Err(), wire.CodeSessionMoved) {
		s.c.result.Counts["session moves"]++
	}
}

// write makes a write and notes what its client says of it.
func (s *sharing) write(ctx context.Context, cl *client.Client) {
	n := len(s.fates)
	s.fates = append(s.fates, unknown)
	_, _, err := cl.Create(ctx, sharedRoot+"/n", []byte(strconv.Itoa(n)), client.Sequential())
	switch {
	case err == nil:
		s.fates[n] = acknowledged
	case client.NotApplied(err):
		s.fates[n] = notApplied
	}
}

// compare compares what the clients say with what there is.
func (s *sharing) compare(judge *client.Client) {
	applied := make([]int, len(s.fates))
	for node, err := range judge.List(context.Background(), sharedRoot, client.WithData()) {
		if err != nil {
			s.c.fail("%v", err)
			return
		}
		if n, err := strconv.Atoi(string(node.Data)); err == nil {
			applied[n]++
		}
	}
	for n, fate := range s.fates {
		if times := applied[n]; times > 1 || times == 0 && fate == acknowledged || times == 1 && fate == notApplied {
			s.c.fail("write %d was applied %d times; its client says %s", n, times, [...]string{"unknown", "applied", "not applied"}[fate])
		}
	}
}
