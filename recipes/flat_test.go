package recipes_test

import (
	"context"
	"flag"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

var flatCalls = flag.Int("flat.calls", 12, "calls in each round of TestEveryCallIsFlat")

const (
	flatBytesPerCallMax = 24 // less than a map entry with a name
	flatRoundsMax       = 8  // buffers and maps grow in some rounds, but a leak grows in all
)

// TestEveryCallIsFlat repeats each call in blockingCalls on one client: with new names, and on one
// receiver. Neither the client's memory nor its goroutines may grow. Each connection has goroutines, so
// that covers sockets.
//
// It profiles the process, so it must not run in parallel with other tests.
func TestEveryCallIsFlat(t *testing.T) {
	testkit.SkipSlow(t)
	if raceDetector() {
		t.Skip("too slow with the race detector, under which TestEveryCallHonoursItsContext makes the same calls")
	}
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 1
	heap := &clientHeap{owned: map[[32]uintptr]bool{}}
	for _, subject := range blockingCalls {
		t.Run(subject.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t)
				for _, method := range slices.Sorted(maps.Keys(subject.calls)) {
					endless := !s.callOnce(subject, method, func() (context.Context, context.CancelFunc) {
						return context.WithTimeout(t.Context(), time.Second)
					})
					s.expectFlat(heap, method+" with new names", func(i int) { s.callOnce(subject, method, s.ending(i, endless)) })

					sc := s.newScene()
					call, _ := sc.bind(subject, method)
					s.expectFlat(heap, method+" with one name", func(i int) {
						sc.callAndRelease(call, s.ending(i, true))
						time.Sleep(idleAt) // a hold could otherwise wait for its mutex, which stops virtual time
					})
					sc.releaseAll(sc.opened)
				}
			})
		})
	}
}

type newContext func() (context.Context, context.CancelFunc)

// ending makes calls take turns at being cancelled, timing out, and running to their end. Unless a call
// may be endless, the last kind has a context that outlasts it, and so keeps whatever it has attached.
func (s *stage) ending(i int, endless bool) newContext {
	return func() (context.Context, context.CancelFunc) {
		early := []time.Duration{time.Nanosecond, idleAt}[i%2] // during the first request, or a wait
		switch {
		case i%3 == 0:
			ctx, cancel := context.WithCancel(s.Context())
			time.AfterFunc(early, cancel)
			return ctx, cancel
		case i%3 == 1:
			return context.WithTimeout(s.Context(), early)
		case endless:
			return context.WithTimeout(s.Context(), blockedAt)
		}
		return s.Context(), func() {}
	}
}

// callOnce makes a call in a new scene, and reports whether it returned before its context ended.
func (s *stage) callOnce(subject subject, method string, ending newContext) bool {
	sc := s.newScene()
	call, _ := sc.bind(subject, method)
	var unblocking sync.WaitGroup
	if sc.unblock != nil {
		unblocking.Go(func() {
			time.Sleep(unblockAt)
			sc.unblock()
		})
	}
	inTime := sc.callAndRelease(call, ending)
	unblocking.Wait()
	sc.releaseAll(sc.opened)
	return inTime
}

// callAndRelease ignores errors: a repeated call may find its node created or its hold released.
func (s *scene) callAndRelease(call func(context.Context) ([]any, error), ending newContext) (inTime bool) {
	ctx, cancel := ending()
	defer cancel()
	results, err := call(ctx)
	inTime = ctx.Err() == nil
	if err == nil {
		s.releaseAll(results)
	}
	return inTime
}

func (s *scene) releaseAll(values []any) {
	for _, v := range slices.Backward(values) {
		s.release(v)
	}
}

func (s *stage) expectFlat(heap *clientHeap, what string, call func(i int)) {
	usage := func() (bytes, goroutines int) {
		time.Sleep(returnWithin) // virtual; abandoned calls clean up
		synctest.Wait()
		return heap.bytes(), bubble.Goroutines()
	}
	call(2) // may consume the receiver, which would hide growth
	bytes, goroutines := usage()
	for range flatRoundsMax {
		for i := range *flatCalls {
			call(i)
		}
		bytesBefore, goroutinesBefore := bytes, goroutines
		bytes, goroutines = usage()
		each := float64(bytes-bytesBefore) / float64(*flatCalls)
		s.Logf("%s: %.1f bytes per call, and %d goroutines", what, each, goroutines-goroutinesBefore)
		if each <= flatBytesPerCallMax && goroutines <= goroutinesBefore {
			return
		}
	}
	s.Errorf("%s: the client grew in every round", what)
}

// clientHeap measures the live memory that clients and recipes have allocated. The server shares the
// process, and grows with its data.
type clientHeap struct {
	records []runtime.MemProfileRecord
	owned   map[[32]uintptr]bool // by stack
}

func (h *clientHeap) bytes() (total int) {
	runtime.GC()
	runtime.GC() // empties the pools
	n, ok := runtime.MemProfile(h.records, false)
	for !ok {
		h.records = make([]runtime.MemProfileRecord, 2*n)
		n, ok = runtime.MemProfile(h.records, false)
	}
	for i := range n {
		r := &h.records[i]
		if _, known := h.owned[r.Stack0]; !known {
			h.owned[r.Stack0] = allocatedByClient(r.Stack())
		}
		if h.owned[r.Stack0] {
			total += int(r.InUseBytes())
		}
	}
	return total
}

func allocatedByClient(stack []uintptr) bool {
	frames := runtime.CallersFrames(stack)
	for {
		frame, more := frames.Next()
		switch name := frame.Function; {
		case name == "runtime.acquireSudog", strings.Contains(name, "/internal/memnet."): // they keep caches
			return false
		case strings.Contains(name, "/coxswain/client"), strings.Contains(name, "/coxswain/recipes."):
			return true
		case !more:
			return false
		}
	}
}
