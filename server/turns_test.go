package server

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/budget"
	etcd "github.com/coxswain-io/coxswain/internal/etcd/backend"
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

func TestEtcdStreamAwaitsItsTurn(t *testing.T) {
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

		polled := make(chan struct{})
		s.watches.backlog.streams.do(func(f func(*store)) { f(nil) }, func(*store) {
			go func() {
				_, err = client.Watch(nil).Poll()
				close(polled)
			}()
			synctest.Wait()
			if isClosed(polled) {
				t.Error("a stream was polled during another's turn")
			}
		})
		<-polled
		if err != nil {
			t.Error(err)
		}
	})
}
