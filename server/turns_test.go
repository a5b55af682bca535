package server

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/budget"
	etcd "github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
)

// Sleeping in virtual time stands for the work of Apply and of a turn.
func TestTurnQueueSharesLockWithApply(t *testing.T) {
	const callers, turnTime = 20, turnsTimeMax / 10
	for applyTime, turnsPerLock := range map[time.Duration]int{0: 1, 4 * turnTime: 4, time.Minute: 10} {
		synctest.Test(t, func(t *testing.T) {
			var turns []int // for each time that the lock was taken
			read := func(f func(*store)) {
				time.Sleep(applyTime)
				turns = append(turns, 0)
				f(nil)
			}
			q := newTurnQueue()
			var all sync.WaitGroup
			for range callers {
				all.Go(func() {
					q.do(read, func(*store) {
						time.Sleep(turnTime)
						turns[len(turns)-1]++
					})
				})
			}
			all.Wait()
			if want := slices.Repeat([]int{turnsPerLock}, callers/turnsPerLock); !slices.Equal(turns, want) {
				t.Errorf("if Apply takes %v, the turns are grouped as %v, want %v", applyTime, turns, want)
			}
		})
	}
}

func TestEtcdStreamAwaitsTurnOnlyForBurst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, func(c *Config) { c.EtcdAddr = "127.0.0.1:2379" })
		open(t, s)
		accepted := make(chan etcd.Conn)
		s.Etcd().Serve(func(c etcd.Conn) { accepted <- c })
		dial(t, s, s.EtcdAddr())
		c := <-accepted
		defer c.Close()
		client, err := c.Client("", budget.Connect)
		if err != nil {
			t.Fatal(err)
		}

		write := func(op *kv.Op) {
			t.Helper()
			if _, _, err := client.Do(t.Context(), op, false, time.Second); err != nil {
				t.Fatal(err)
			}
		}
		busy, quiet := client.Watch(nil), client.Watch(nil)
		for stream, span := range map[etcd.Stream]kv.Span{busy: {Key: "a", End: "b"}, quiet: {Key: "lock"}} {
			if _, _, err := stream.Add(span, 0); err != nil {
				t.Fatal(err)
			}
			defer stream.Close()
		}
		burst := &kv.Op{Kind: kv.Txn}
		for i := range turnEvents + 1 {
			burst.Then = append(burst.Then, kv.Op{Kind: kv.Put, Span: kv.Span{Key: fmt.Sprint("a", i)}})
		}
		write(burst)
		write(&kv.Op{Kind: kv.Put, Span: kv.Span{Key: "lock"}})

		poll := func(stream etcd.Stream, want int) <-chan struct{} {
			done := make(chan struct{})
			go func() {
				defer close(done)
				if got, err := stream.Poll(); err != nil || len(got) != 1 || len(got[0].Events) != want {
					t.Errorf("got %d batches and error %v, want %d events", len(got), err, want)
				}
			}()
			synctest.Wait()
			return done
		}
		var polled <-chan struct{}
		s.watches.backlog.longPolls.do(func(f func(*store)) { f(nil) }, func(*store) {
			polled = poll(busy, len(burst.Then))
			if isClosed(polled) {
				t.Error("a burst was collected during another stream's turn")
			}
			if !isClosed(poll(quiet, 1)) {
				t.Error("a single event waits behind a burst")
			}
		})
		<-polled
	})
}
