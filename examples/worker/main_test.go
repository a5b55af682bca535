package main

import (
	"testing"

	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestWorker: three workers do three jobs, and each name has one result.
func TestWorker(t *testing.T) {
	c := servertest.Start(t, 1, servertest.WithNewestLevel()).Client(t)
	jobs := recipes.NewQueue(c, "/queues/jobs")
	for _, job := range []string{"a", "b", "a"} {
		if _, err := jobs.Put(t.Context(), []byte(job)); err != nil {
			t.Fatal(err)
		}
	}
	ended := make(chan error)
	for range 3 {
		go func() { ended <- workOnce(t.Context(), jobs) }()
	}
	for range 3 {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	results, _, err := c.Children(t.Context(), "/results")
	if left, _ := jobs.Len(t.Context()); len(results) != 2 || left != 0 {
		t.Errorf("%d jobs are left, results %v: %v", left, results, err)
	}
}
