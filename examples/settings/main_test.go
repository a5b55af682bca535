package main

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestFollow: each value that an operator sets is applied, also if it is written to the node directly, where no number is counted.
func TestFollow(t *testing.T) {
	c := servertest.Start(t, 1).Client(t)
	ctx, stop := context.WithCancel(t.Context())
	applied, ended := make(chan Limits), make(chan error)
	go func() { ended <- follow(ctx, c, func(l Limits) { applied <- l }) }()
	operator := recipes.NewConfig[Limits](c, "/config/limits")
	for _, want := range []Limits{{Rate: 100}, {Rate: 200}} {
		if _, err := operator.Set(t.Context(), want); err != nil {
			t.Fatal(err)
		}
		if got := <-applied; got != want {
			t.Errorf("%v was applied instead of %v", got, want)
		}
	}
	for _, want := range []Limits{{Rate: 300}, {Rate: 400}} {
		if _, err := c.Set(t.Context(), "/config/limits", fmt.Appendf(nil, `{"rate": %d}`, want.Rate)); err != nil {
			t.Fatal(err)
		}
		if got := <-applied; got != want {
			t.Errorf("%v was applied instead of %v", got, want)
		}
	}
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
