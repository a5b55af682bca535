package server

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// Sleeping in virtual time stands for the work of Apply and of a turn.
func TestTurnSchedulerSharesLockWithApply(t *testing.T) {
	const callers, turnTime = 20, turnsTimeMax / 10
	for applyTime, turnsPerLock := range map[time.Duration]int{0: 1, 4 * turnTime: 4, time.Minute: 10} {
		synctest.Test(t, func(t *testing.T) {
			var turns []int // for each time that the lock was taken
			read := func(f func(*store)) {
				time.Sleep(applyTime)
				turns = append(turns, 0)
				f(nil)
			}
			q := turnScheduler{read: read}
			var all sync.WaitGroup
			for range callers {
				all.Go(func() {
					q.do(bulkTurn, func(*store) {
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

// openEtcd returns the backend's client for a new connection to the etcd port.
func openEtcd(t *testing.T, s *Server) etcd.Client {
	t.Helper()
	return openEtcdClients(t, s, 1)[0]
}

// openEtcdClients is like openEtcd for n connections. Call either only once per server: each call
// starts an accept loop, and any loop may get a connection.
func openEtcdClients(t *testing.T, s *Server, n int) (clients []etcd.Client) {
	t.Helper()
	open(t, s)
	accepted := make(chan etcd.Conn)
	s.Etcd().Serve(func(c etcd.Conn) { accepted <- c })
	for range n {
		dial(t, s, s.EtcdAddr())
		c := <-accepted
		t.Cleanup(func() { c.Close() })
		client, err := c.Client("", budget.Connect)
		if err != nil {
			t.Fatal(err)
		}
		clients = append(clients, client)
	}
	return clients
}

func TestEtcdStreamAwaitsTurnOnlyForBurst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, func(c *Config) { c.EtcdAddr = "127.0.0.1:2379" })
		client := openEtcd(t, s)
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

		resume := suspendTurns(s)
		var order []string
		var polls sync.WaitGroup
		poll := func(name string, stream etcd.Stream, want int) {
			polls.Go(func() {
				if got, err := stream.Poll(); err != nil || len(got) != 1 || len(got[0].Events) != want {
					t.Errorf("got %d batches and error %v, want %d events", len(got), err, want)
				}
				order = append(order, name)
			})
			synctest.Wait()
		}
		poll("burst", busy, len(burst.Then))
		runTurn(s) // it finds that it has much to collect
		poll("single event", quiet, 1)
		runTurn(s)
		resume()
		polls.Wait()
		if order[0] != "single event" {
			t.Error("a single event waits behind a burst")
		}
	})
}

func TestTurnSchedulerDoesNotStarveBulkTurns(t *testing.T) {
	s := turnScheduler{running: true}
	var order []turnClass
	for _, class := range slices.Concat([]turnClass{bulkTurn}, slices.Repeat([]turnClass{urgentTurn}, 2*urgentRunMax)) {
		s.add(class, func(*store) { order = append(order, class) })
	}
	for s.runNext(nil) {
	}
	if at := slices.Index(order, bulkTurn); at != urgentRunMax {
		t.Errorf("the bulk turn came after %d urgent ones, want %d", at, urgentRunMax)
	}
}

// suspendTurns makes events stay postponed.
func suspendTurns(s *Server) (resume func()) {
	synctest.Wait()
	turns := &s.replica.turns
	turns.mu.Lock()
	defer turns.mu.Unlock()
	turns.running = true
	return func() { go turns.run() }
}

// runTurn runs one of the suspended turns, and waits for its consequences.
func runTurn(s *Server) {
	s.replica.read(func(st *store) { s.replica.turns.runNext(st) })
	synctest.Wait()
}
