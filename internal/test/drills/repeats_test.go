package drills

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	idsPath   = root + "/ids"
	queuePath = root + "/jobs"

	// jobDelay spans several steps.
	jobDelay = 10 * time.Second
)

// draw takes an ID from a sequential node that it deletes, and checks D5.
func (s *site) draw() {
	s.withClient(s.live()[0], client.Linearizable, func(ctx context.Context, c *client.Client) error {
		id, stat, err := c.Create(ctx, idsPath+"/id-", nil, client.Sequential(), client.Parents())
		if err != nil {
			return unlessReadOnly(err)
		}
		s.log("# %s draws %s with fence %d", s.name, id, uint64(stat.Czxid))
		if s.fences[stat.Czxid] || stat.Czxid <= s.lastFence {
			s.fail("D5: the fence repeats, or is below %d", uint64(s.lastFence))
		}
		if s.ids[id] {
			s.fail("D5: %s issues %s again", s.name, id)
		}
		s.fences[stat.Czxid], s.lastFence, s.ids[id] = true, stat.Czxid, true
		return unlessReadOnly(c.Delete(ctx, id))
	})
}

// unlessReadOnly drops the error from a site that a mirror has just superseded.
func unlessReadOnly(err error) error {
	if err != nil && strings.Contains(err.Error(), "read-only") {
		return nil
	}
	return err
}

// delayJob adds a job whose data is the earliest time at which it may run.
func (s *site) delayJob() {
	s.log("# %s delays a job", s.name)
	s.withClient(s.live()[0], client.Linearizable, func(ctx context.Context, c *client.Client) error {
		due := time.Now().Add(jobDelay).Truncate(time.Millisecond).Format(time.RFC3339Nano)
		_, err := recipes.NewQueue(c, queuePath).PutAfter(ctx, jobDelay, []byte(due))
		return unlessReadOnly(err)
	})
}

// checkJobs checks that no job is ready early (D6), and returns how many are still delayed.
func (s *site) checkJobs() (delayed int) {
	s.withClient(s.live()[0], client.Stale, func(ctx context.Context, c *client.Client) error {
		delayed = 0
		for n, err := range c.List(ctx, queuePath, client.WithData(), client.WithStats()) {
			if errors.Is(err, client.ErrNoNode) {
				break
			} else if err != nil {
				return err
			}
			switch due, err := time.Parse(time.RFC3339Nano, string(n.Data)); {
			case err != nil: // not a job
			case n.Stat.NumChildren > 0:
				delayed++
			case time.Now().Before(due):
				s.fail("D6: %s is ready at %s %v early", n.Path, s.name, time.Until(due))
			}
		}
		return nil
	})
	return delayed
}

// failOverUnwatched loses the source together with the mirror, promotes s, and restarts the source.
func (s *site) failOverUnwatched() {
	s.stopMirror()
	s.other.kill(s.other.servers...)
	s.operate("promote --from", true)
	s.other.awaitServers()
}

// checkSplitIsReported checks D7 while both sites are writable.
func (s *site) checkSplitIsReported() {
	reported := s.record.Problem != ""
	s.await(s.live()[0].process, "cox status reports the split", func() bool {
		status := s.cox("status")
		s.other.observe() // a mirror may have ended the split
		if s.other.writable() && !reported {
			s.fail("D7: the record of the failover shows no problem")
		}
		return !s.other.writable() || !status.ok && !strings.Contains(status.output, "All is well")
	})
}

// forgetHistory accepts that s may repeat its IDs, and that a restore cannot know its revocations.
func (s *site) forgetHistory() {
	s.ids, s.revokedHere = contents{}, contents{}
	s.epoch++
}
