package server

import (
	"errors"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
)

func TestCallerAppliesLimitsWithoutAConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		newCaller := func() *caller {
			c := new(caller)
			c.init(&s.backend, nil, connectionBytes, nil)
			return c
		}
		wantFull := func(err error, rejections int) {
			t.Helper()
			counted := s.counters[metric.Refused.With("memory")].Load()
			if _, full := errors.AsType[*budget.Full](err); !full || int(counted) != rejections {
				t.Errorf("got %v, and %d rejections were counted", err, counted)
			}
		}
		fillMemory(s, budget.Connect)
		wantFull(newCaller().admit("", budget.Connect), 1)

		c := newCaller()
		if err := c.admit("", budget.Resume); err != nil {
			t.Fatal(err)
		}
		add := func(a watch.Adder[*conn]) error {
			return a.Admit(new(watch.Account), 1, budget.Quantum)
		}
		wantFull(c.addWatches(newWatch, add), 2)
		if err := c.addWatches(watchClass{priority: budget.Resume}, add); err != nil {
			t.Error(err)
		}

		write, proposed := create("/a"), make(chan struct{})
		load := c.loadOf(&write, 100, 0)
		load.Propose = func(*bulk.Permit) { close(proposed) }
		c.hold(&c.scheduled, &load, new(upload))
		<-proposed
	})
}
