package consensus

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// What makes a Submit propose another copy, and when: times are exact, because the bubble's clock moves only when
// everybody waits.
func TestWhenAProposalIsRepeated(t *testing.T) {
	const tick = 10 * time.Millisecond
	for name, c := range map[string]struct {
		refused bool // the library did not take the proposal
		happens func(l *Log, request *dragonboat.RequestState, applied chan struct{}, cancel func())
		after   time.Duration
		done    bool
		err     error
	}{
		"a new leader": {happens: func(l *Log, _ *dragonboat.RequestState, _ chan struct{}, _ func()) {
			l.leadership.set(2, 5)
		}},
		"the same leader in a new term": {happens: func(l *Log, _ *dragonboat.RequestState, _ chan struct{}, _ func()) {
			l.leadership.set(1, 5)
		}},
		"no leader, later a new one": {happens: func(l *Log, _ *dragonboat.RequestState, _ chan struct{}, _ func()) {
			l.leadership.set(0, 5)
			<-time.After(300 * time.Millisecond)
			l.leadership.set(3, 5)
		}, after: 300 * time.Millisecond},
		"the proposal timed out": {happens: func(_ *Log, request *dragonboat.RequestState, _ chan struct{}, _ func()) {
			<-time.After(time.Second)
			request.AppliedC() <- dragonboat.RequestResult{} // the zero result is a time-out
		}, after: time.Second},
		"refused although there is a leader": {refused: true, happens: func(*Log, *dragonboat.RequestState, chan struct{}, func()) {}, after: tick},
		"refused, then no leader, then one": {refused: true, happens: func(l *Log, _ *dragonboat.RequestState, _ chan struct{}, _ func()) {
			l.leadership.set(0, 5)
			<-time.After(200 * time.Millisecond)
			l.leadership.set(2, 6)
		}, after: 200 * time.Millisecond},
		"refused, then no leader, then the same one in the same term": {refused: true, happens: func(l *Log, _ *dragonboat.RequestState, _ chan struct{}, _ func()) {
			l.leadership.set(0, 4)
			<-time.After(200 * time.Millisecond)
			l.leadership.set(1, 4)
		}, after: 200 * time.Millisecond},
		"never, an older copy is applied": {happens: func(_ *Log, _ *dragonboat.RequestState, applied chan struct{}, _ func()) {
			<-time.After(time.Minute)
			close(applied)
		}, after: time.Minute, done: true},
		"never, the caller gives up": {happens: func(_ *Log, _ *dragonboat.RequestState, _ chan struct{}, cancel func()) {
			cancel()
		}, err: context.Canceled},
		"never, the log closes": {happens: func(l *Log, _ *dragonboat.RequestState, _ chan struct{}, _ func()) {
			close(l.closing)
		}, err: ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLog(Config{ReplicaID: 1, Tick: tick}, nil)
				l.leadership.set(1, 4)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				applied := make(chan struct{})
				//lint:ignore SA1019 there is no other way to make a request without Dragonboat
				request := &dragonboat.RequestState{CompletedC: make(chan dragonboat.RequestResult, 1)}
				sentIn := l.leadership.view()
				go c.happens(l, request, applied, cancel)
				start := time.Now()
				if c.refused {
					request = nil
				}
				done, err := l.submitter.awaitApplied(ctx, applied, nil, request, sentIn)
				if took := time.Since(start); done != c.done || !errors.Is(err, c.err) || took != c.after {
					t.Errorf("applied %v, error %v after %v; want %v, %v after %v", done, err, took, c.done, c.err, c.after)
				}
				synctest.Wait()
			})
		})
	}
}

// Submits of all servers at the same time take fewer places in the log than there are commands.
func TestServersShareEntriesOfTheLog(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, packs)
		const each = 20
		waitFor(t, "commands that share entries", func() bool { // the connections are made meanwhile
			before := leaderOf(t, nodes).log.Status().Applied
			var submitting sync.WaitGroup
			for _, n := range nodes {
				submitting.Go(func() {
					for range each {
						submit(t, n, "x")
					}
				})
			}
			submitting.Wait()
			return leaderOf(t, nodes).log.Status().Applied-before < 3*each*4/5
		})
		sameLedgers(t, nodes)
	})
}

// The leader may lose an entry that was handed over, and nobody says so.
func TestWhenAnEntryThatWasHandedOverIsProposed(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(l *Log, applied chan struct{}, cancel func())
		after   time.Duration
		done    bool
		err     error
	}{
		"it is applied":       {happens: func(_ *Log, applied chan struct{}, _ func()) { close(applied) }, done: true},
		"a new leader":        {happens: func(l *Log, _ chan struct{}, _ func()) { l.leadership.set(3, 5) }},
		"no answer":           {happens: func(*Log, chan struct{}, func()) {}, after: submitTicks * tickDefault},
		"the caller gives up": {happens: func(_ *Log, _ chan struct{}, cancel func()) { cancel() }, err: context.Canceled},
		"the log closes":      {happens: func(l *Log, _ chan struct{}, _ func()) { close(l.closing) }, err: ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLog(Config{ReplicaID: 1, Tick: tickDefault, ElectionTimeout: electionTicks * tickDefault}, nil)
				l.connect(transport.New(transport.Config{Metrics: metrics.NewSet()}))
				l.leadership.set(2, 4)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				applied, start, sentIn := make(chan struct{}), time.Now(), l.leadership.view()
				c.happens(l, applied, cancel)
				done, err := (&submission{submitter: &l.submitter, via: l.submitter.entries, applied: applied, sentIn: sentIn}).awaitHandedOver(ctx)
				if took := time.Since(start); done != c.done || !errors.Is(err, c.err) || took != c.after {
					t.Errorf("applied %v, error %v after %v; want %v, %v after %v", done, err, took, c.done, c.err, c.after)
				}
			})
		})
	}
}

func TestOnlyTheMakerOfAnEntryHandsItOver(t *testing.T) {
	l := newLog(Config{ReplicaID: 1}, nil)
	l.leadership.set(1, 1)
	entry := appendEntry(nil, origin{replica: 2, boot: 1, seq: 1}, []byte("command"))
	for from, want := range map[uint64]bool{2: true, 3: false} {
		if l.submitter.takeEntry(from, entry) != want {
			t.Errorf("an entry of server 2 from server %d is taken: %v", from, !want)
		}
	}
	if l.submitter.takeEntry(2, []byte("no entry")) {
		t.Error("it takes what is no entry")
	}
}

func TestSubmissionIsDueAgainAfterSnapshotLoad(t *testing.T) {
	runVirtually(t, "one server", func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		release := make(chan struct{})
		defer close(release)
		n.startWith(t, func(entries []Entry) {
			if len(entries) > 0 && string(entries[0].Cmd) == "skipped" {
				<-release
			}
		})
		submit(t, n, "first")
		var saved bytes.Buffer
		snapshot, _ := n.machine.Snapshot()
		defer snapshot.Close()
		if err := snapshot.WriteTo(&saved, nil); err != nil {
			t.Fatal(err)
		}

		s, _ := n.log.Pipeline([]byte("skipped"))
		defer s.Close()
		s.Send()
		if err := (&replica{log: n.log}).RecoverFromSnapshot(&saved, nil, nil); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if err := s.Wait(t.Context()); err != nil || time.Since(began) > 0 {
			t.Errorf("Wait returned %v after %v, want nil at once", err, time.Since(began))
		}
	})
}
