package server

import (
	"errors"
	"testing"

	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/wire"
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
		add := func(t *watch.Table[*caller]) error {
			return t.Add(c, wire.WatchData, string(make([]byte, budget.Quantum)))
		}
		wantFull(c.changeWatches(newWatch, add), 2)
		if err := c.changeWatches(watchClass{priority: budget.Resume}, add); err != nil {
			t.Error(err)
		}

		write, proposed := create("/a"), make(chan struct{})
		c.schedule(&write, 100, 0, func() { close(proposed) })
		<-proposed
	})
}
