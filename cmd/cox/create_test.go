package main

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// Many sessions can create the same parents at the same time.
func TestCreateParentsTogether(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	const creators = 16
	var all sync.WaitGroup
	for i := range creators {
		c := cluster.Client(t)
		all.Go(func() {
			path := fmt.Sprintf("/a/b/c/d/%d", i)
			if got, _, err := c.Create(t.Context(), path, nil, client.Parents()); err != nil || got != path {
				t.Errorf("create -p %s: %q, %v", path, got, err)
			}
		})
	}
	all.Wait()
	c := cluster.Client(t)
	names, _, err := c.Children(t.Context(), "/a/b/c/d")
	if err != nil || len(names) != creators {
		t.Errorf("there are %d children, %v", len(names), err)
	}
	_, _, err = c.Create(t.Context(), "/a/b/c/d/0", nil, client.Parents())
	if !errors.Is(err, client.ErrNodeExists) {
		t.Errorf("create -p of a node that is there: %v", err)
	}
}
