package main

import (
	"context"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestWorkerStoresOneResultForEachName(t *testing.T) {
	c := servertest.Start(t, 1).Client(t)
	jobs := recipes.NewQueue(c, "/queues/jobs")
	for _, job := range []string{"a", "b", "a"} {
		if _, err := jobs.Put(t.Context(), []byte(job)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- jobs.Consume(ctx, handle, recipes.WorkerOptions{Concurrency: 3}) }()
	testkit.Eventually(t, "an empty queue", func() bool {
		left, err := jobs.Len(ctx)
		return err == nil && left == 0
	})
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	results, _, err := c.Children(t.Context(), "/results")
	if left, _ := jobs.Len(t.Context()); len(results) != 2 || left != 0 {
		t.Errorf("%d jobs are left, results %v: %v", left, results, err)
	}
}
