package server_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

// megabyte does not repeat, so that a misplaced part changes it.
var megabyte = func() []byte {
	b := make([]byte, 1_000_000)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}()

// narrowCluster has three servers with limited uplinks, and a lock holder at each.
type narrowCluster struct {
	*faultyCluster
	leader, follower, other int
}

// runNarrow fails the test if a holder loses its lock.
func runNarrow(t *testing.T, megabits int64, test func(*testing.T, narrowCluster)) {
	bubble.Test(t, func(t *testing.T) {
		c := narrowCluster{faultyCluster: startFaulty(t, 3)}
		var holds []*recipes.Hold
		for i := range 3 {
			hold, err := recipes.NewLock(c.clientAt(i), fmt.Sprint("/locks/", i)).Acquire(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			holds = append(holds, hold)
		}
		c.leader = c.Leader()
		c.follower, c.other = (c.leader+1)%3, (c.leader+2)%3
		c.uplinkRate.Store(megabits * 125_000)
		test(t, c)
		c.uplinkRate.Store(0)
		for i, hold := range holds {
			if err := hold.Err(); err != nil {
				t.Errorf("the holder at server %d has lost its lock: %v", i+1, err)
			}
		}
	})
}

// clientAt returns a client that starts at server i, and may move.
func (c narrowCluster) clientAt(i int) *client.Client {
	for {
		if cl := c.Client(c.t); cl.Session().Server == uint64(i+1) {
			return cl
		}
	}
}

// wantCopies checks how often a megabyte has been sent between servers.
func (c narrowCluster) wantCopies(want int64) {
	c.t.Helper()
	c.Agree()
	if got := c.bulkBytes.Load() / int64(len(megabyte)); got != want {
		c.t.Errorf("the value crossed the links %d times, want %d", got, want)
	}
}

func (c narrowCluster) wantValue(reader *client.Client, path string) {
	c.t.Helper()
	if n, err := reader.Get(c.t.Context(), path); err != nil || !bytes.Equal(n.Data, megabyte) {
		c.t.Errorf("reading %s: %v", path, err)
	}
}

func TestLargeWriteIsReplicatedOnce(t *testing.T) {
	runNarrow(t, 4, func(t *testing.T, c narrowCluster) {
		writer := c.clientAt(c.follower)
		if _, _, err := writer.Create(t.Context(), "/large", megabyte); err != nil {
			t.Fatal(err)
		}
		c.wantCopies(3)
	})
}

func TestLargeUploadKeepsItsServersLease(t *testing.T) {
	runNarrow(t, 0, func(t *testing.T, c narrowCluster) {
		c.uplinkRate.Store(150_000) // almost seven seconds
		c.fastUplink.Store(&c.configs[c.leader].RaftAddr)
		writer := c.clientAt(c.follower)
		if _, _, err := writer.Create(t.Context(), "/large", megabyte); err != nil {
			t.Fatal(err)
		}
		c.wantCopies(3) // a writer that moves away voids the first copy
	})
}

func TestLargeKeyedRetryIsNotReplicated(t *testing.T) {
	for name, impatience := range map[string]time.Duration{"uploading": time.Second, "replicating": 3 * time.Second, "applied": 7 * time.Second} {
		t.Run(name, func(t *testing.T) {
			runNarrow(t, 4, func(t *testing.T, c narrowCluster) {
				first, second := c.clientAt(c.follower), c.clientAt(c.other)
				keyed := client.WithIdempotencyKey(t.Context(), "key")
				attempt, cancel := context.WithTimeout(keyed, impatience)
				defer cancel()
				_, _, _ = first.Create(attempt, "/large-", megabyte, client.Sequential()) // the retry tells the outcome
				path, _, err := second.Create(keyed, "/large-", megabyte, client.Sequential())
				if err != nil {
					t.Fatal(err)
				}
				c.wantValue(second, path)
				if _, _, err := second.Create(keyed, "/large-", megabyte[1:], client.Sequential()); !errors.Is(err, client.ErrKeyReused) {
					t.Errorf("another value under the same key: %v", err)
				}
				c.wantCopies(3)
			})
		})
	}
}

// At the newest level the proposing server hashes a large write, and below it every server does.
func TestLargeKeyedRetryIsRecognizedAcrossRaise(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3, func(c *server.Config) { c.HoldLevel = true })
		c := cluster.Client(t)
		create := func(key string, value []byte) (path string, err error) {
			path, _, err = c.Create(client.WithIdempotencyKey(t.Context(), key), "/large-", value, client.Sequential())
			return path, err
		}
		paths := map[string]string{}
		for _, key := range []string{"before", "after"} {
			var err error
			if paths[key], err = create(key, megabyte); err != nil {
				t.Fatal(err)
			}
			if err := cluster.Server(0).RaiseLevel(t.Context(), uint64(feature.Fingerprints)); err != nil {
				t.Fatal(err)
			}
			cluster.Agree()
		}
		for key, want := range paths {
			if path, err := create(key, megabyte); path != want || err != nil {
				t.Errorf("retrying %q created %q, want %q: %v", key, path, want, err)
			}
			if _, err := create(key, megabyte[1:]); !errors.Is(err, client.ErrKeyReused) {
				t.Errorf("another value under %q: %v", key, err)
			}
		}
		cluster.Agree()
	})
}

// No attempt lasts long enough to send the whole value.
func TestLargeWriteResumesAfterEachTimeout(t *testing.T) {
	runNarrow(t, 4, func(t *testing.T, c narrowCluster) {
		keyed := client.WithIdempotencyKey(t.Context(), "key")
		for attempt := range 10 {
			writer := c.clientAt(attempt % 3)
			ctx, cancel := context.WithTimeout(keyed, 1500*time.Millisecond)
			_, _, err := writer.Create(ctx, "/large", megabyte)
			cancel()
			writer.Detach()
			if err == nil {
				c.wantValue(c.Client(t), "/large")
				return
			}
		}
		t.Error("no attempt has succeeded")
	})
}

func TestLargeWriteResumesAfterItsServerCrashes(t *testing.T) {
	runNarrow(t, 4, func(t *testing.T, c narrowCluster) {
		writer := c.clientAt(c.follower)
		time.AfterFunc(3*time.Second, func() { c.Kill(c.follower) })
		if _, _, err := writer.Create(t.Context(), "/large", megabyte); err != nil {
			t.Fatal(err)
		}
		if sent := c.bulkBytes.Load(); sent > 3*int64(len(megabyte)) {
			t.Errorf("the servers have sent %d bytes", sent)
		}
		c.wantValue(writer, "/large")
	})
}

// The session records only an error code for such a retry, which a resend must not reveal.
func TestLargeKeyedRetrySurvivesLostResponse(t *testing.T) {
	runNarrow(t, 100, func(t *testing.T, c narrowCluster) {
		writer := c.clientAt(c.leader)
		for key, path := range map[string]string{"succeeds": "/large", "fails": "/absent/large"} {
			keyed := client.WithIdempotencyKey(t.Context(), key)
			_, want, wantErr := writer.Create(keyed, path, megabyte)
			dropped := c.DropReply(writer.Session().ID)
			_, got, err := writer.Create(keyed, path, megabyte)
			<-dropped
			if got != want || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Errorf("the retry returns %+v, %v; want %+v, %v", got, err, want, wantErr)
			}
		}
	})
}

func TestLargeWritesDelaySmallOnesBriefly(t *testing.T) {
	testkit.SkipSlow(t)
	for _, megabits := range []int64{4, 20} {
		t.Run(fmt.Sprint(megabits, " Mbit"), func(t *testing.T) { testSteadyLargeWrites(t, megabits) })
	}
}

func testSteadyLargeWrites(t *testing.T, megabits int64) {
	runNarrow(t, megabits, func(t *testing.T, c narrowCluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		locker := c.clientAt(c.leader)
		var writing sync.WaitGroup
		writes := make([]atomic.Int64, 6)
		for i := range writes {
			writer := c.clientAt(i % 3)
			writing.Go(func() {
				for ctx.Err() == nil && writes[i].Load() < 3 {
					if _, _, err := writer.Create(ctx, "/large-", megabyte, client.Sequential()); err == nil {
						writes[i].Add(1)
					}
				}
			})
		}
		for range 30 {
			began := time.Now()
			if _, _, err := locker.Create(t.Context(), "/small-", nil, client.Sequential()); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took > 1500*time.Millisecond {
				t.Errorf("a small write took %v", took)
			}
			time.Sleep(300 * time.Millisecond)
		}
		writing.Wait()
		for i := range writes {
			if n := writes[i].Load(); n < 3 {
				t.Errorf("writer %d made %d writes", i, n)
			}
		}
	})
}

func TestLargeWriteKeepsItsSessionsOrder(t *testing.T) {
	runNarrow(t, 20, func(t *testing.T, c narrowCluster) {
		writer := c.clientAt(c.follower)
		var writing sync.WaitGroup
		stats := make([]client.Stat, 6)
		for i := range stats {
			writing.Go(func() {
				var err error
				if _, stats[i], err = writer.Create(t.Context(), fmt.Sprint("/", i), megabyte[:(i+1)%2*400_000]); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(time.Millisecond)
		}
		writing.Wait()
		for i := 1; i < len(stats); i++ {
			if stats[i].Czxid < stats[i-1].Czxid {
				t.Errorf("write %d has overtaken its predecessor", i)
			}
		}
	})
}

// ZooKeeper's recipes give up a lock as soon as their connection closes.
func TestLargeWriteDisconnectsNoPatientClient(t *testing.T) {
	runNarrow(t, 4, func(t *testing.T, c narrowCluster) {
		socket, err := c.DialContext(t.Context(), "tcp", c.Addrs()[c.other])
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		frames := wire.NewFrameReader(socket, wire.FrameMax)
		exchange := func(request []byte) []byte {
			if _, err := socket.Write(request); err != nil {
				t.Fatal(err)
			}
			response, err := frames.Next()
			if err != nil {
				t.Fatal(err)
			}
			return response
		}
		exchange(wire.AppendHello(nil, &wire.Hello{Version: wire.ProtocolVersion, TimeoutMS: 10_000, Attempt: 1}))
		writer, written := c.clientAt(c.leader), make(chan error, 1)
		go func() {
			_, _, err := writer.Create(t.Context(), "/large", megabyte)
			written <- err
		}()
		for xid := wire.Xid(1); len(written) == 0; xid++ {
			exchange(wire.AppendRequest(nil, &wire.Request{Kind: wire.Ping, Xid: xid}))
			time.Sleep(100 * time.Millisecond)
		}
		if err := <-written; err != nil {
			t.Error(err)
		}
	})
}
