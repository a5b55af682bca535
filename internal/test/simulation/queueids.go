package simulation

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/recipes"
)

// briefQueuePath is a queue within a site that is empty or absent most of the time.
const briefQueuePath = foreignPrefix + "queue"

// passJob adds a job, and then removes it or its whole queue.
func (s site) passJob(ctx context.Context, c *client.Client) {
	if id, err := s.addJob(ctx, c); err == nil {
		_, _ = c.Multi(ctx, client.DeleteTreeOp(oneOf(s.rng, id, nodepath.Parent(id)))) // otherwise it stays
	}
}

// addJob checks that no cluster of the run has given the new job's ID to another one.
func (s site) addJob(ctx context.Context, c *client.Client) (id string, _ error) {
	id, err := recipes.NewQueue(c, nodepath.Rebase(briefQueuePath, "/", s.root)).Put(ctx, nil)
	if err != nil {
		return "", err
	}
	name := nodepath.Name(id)
	if s.jobIDs[name] {
		s.fail("J1: a second job has the ID %s", id)
	}
	s.jobIDs[name] = true
	s.count("job IDs")
	return id, nil
}

// addJobAfterBreak adds a job to a healthy site that has replaced another.
func (s site) addJobAfterBreak() {
	s.setUp(func(ctx context.Context, c *client.Client) error {
		_, err := s.addJob(ctx, c)
		return err
	})
}
