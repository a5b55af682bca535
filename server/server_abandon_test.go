package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
)

// hangUpAfter sends requests on a new session with the ephemeral node /e, and hangs up. The log stalls
// until the given time later.
func hangUpAfter(t *testing.T, s *Server, log *slowLog, stall time.Duration, requests ...jute.Request) {
	t.Helper()
	c := openJute(t, s)
	do(t, c, jute.Request{Op: jute.OpCreate, Path: "/e", Mode: 1, ACL: openToAll}, jute.CodeOK)
	log.stall()
	for i := range requests {
		if err := c.Send(&requests[i]); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Cut(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(stall)
	synctest.Wait()
	log.resume()
}

var createA = jute.Request{Op: jute.OpCreate, Path: "/a", ACL: openToAll}

func TestCloseSessionFollowsWithdrawnWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, log := startSlowLog(t, 0, withZooKeeper)
		hangUpAfter(t, s, log, hangUpGrace*2, createA, jute.Request{Op: jute.OpCloseSession})
		c := openJute(t, s)
		do(t, c, jute.Request{Op: jute.OpExists, Path: "/a"}, jute.CodeNoNode)
		do(t, c, jute.Request{Op: jute.OpExists, Path: "/e"}, jute.CodeNoNode)
	})
}

func TestWithdrawnWriteIsAudited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "audit")
		s, log := startSlowLog(t, 0, withZooKeeper, func(c *Config) { c.AuditLog = file })
		hangUpAfter(t, s, log, hangUpGrace*2, createA)
		testkit.Eventually(t, "the write has a record", func() bool {
			text, _ := os.ReadFile(file) // it may not exist yet
			return strings.Contains(string(text), `"path":"/a","result":"Forgotten"`)
		})
	})
}

// resendingLog treats the first copy of each entry as lost.
type resendingLog struct {
	Log
	revise func(cmd []byte, resend bool) []byte
}

func (resendingLog) Window() consensus.Window { return consensus.Window{} } // so that Submit is used

func (l resendingLog) Submit(ctx context.Context, cmd []byte) error {
	if revised := l.revise(cmd, true); revised != nil {
		cmd = revised
	}
	return l.Log.Submit(ctx, cmd)
}

func TestWriteIsSentOnlyOnceAfterHangUp(t *testing.T) {
	for resend, want := range map[bool]jute.Code{false: jute.CodeOK, true: jute.CodeNoNode} {
		withResends := func(c *Config) {
			open := c.OpenLog
			c.OpenLog = func(cfg consensus.Config, m consensus.Machine) (Log, error) {
				l, err := open(cfg, m)
				if resend {
					l = resendingLog{l, cfg.Revise}
				}
				return l, err
			}
		}
		t.Run(fmt.Sprint("resend=", resend), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, log := startSlowLog(t, 0, withZooKeeper, withResends)
				hangUpAfter(t, s, log, hangUpGrace/4, createA)
				do(t, openJute(t, s), jute.Request{Op: jute.OpExists, Path: "/a"}, want)
			})
		})
	}
}

func TestCanceledEtcdWriteGetsOnePromptAttempt(t *testing.T) {
	for stall, want := range map[time.Duration]int64{hangUpGrace / 4: 1, hangUpGrace * 2: 0} {
		t.Run(stall.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, log := startSlowLog(t, 0, func(c *Config) { c.EtcdAddr = "127.0.0.1:2379" })
				client := openEtcd(t, s)
				put := func(ctx context.Context, key string) {
					_, _, _ = client.Do(ctx, &kv.Op{Kind: kv.Put, Span: kv.Span{Key: key}}, false, time.Second) // the read below checks
				}
				log.stall()
				go put(t.Context(), "ahead")
				synctest.Wait()
				canceled, cancel := context.WithCancel(t.Context())
				go put(canceled, "canceled")
				synctest.Wait()
				cancel()
				time.Sleep(stall)
				log.resume()
				put(t.Context(), "behind")
				got, _, err := client.Do(t.Context(), &kv.Op{Kind: kv.Range, Span: kv.Span{Key: "canceled"}}, false, time.Second)
				if err != nil || got.Count != want {
					t.Errorf("after a stall of %v: got %+v, %v; want %d keys", stall, got, err, want)
				}
			})
		})
	}
}

// jumpingClock lets a server find that it was paused.
type jumpingClock struct {
	bubble.Clock
	skipped atomic.Int64
}

func (k *jumpingClock) Now() time.Duration { return k.Clock.Now() + time.Duration(k.skipped.Load()) }

func TestWriteThatWaitedDuringStallGetsNoGrace(t *testing.T) {
	for name, c := range map[string]struct {
		stall, since time.Duration
		applies      bool
	}{
		"short pause":        {stall: 300 * time.Millisecond, applies: true},
		"stall":              {stall: time.Second},
		"long after a stall": {stall: time.Second, since: time.Second, applies: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				clock := &jumpingClock{Clock: bubble.Clock{Start: time.Now()}}
				s, _ := startSlowLog(t, 0, withZooKeeper, func(c *Config) { c.Clock, c.EtcdAddr = clock, "127.0.0.1:2379" })
				etcd, leaving, staying := openEtcd(t, s), openJute(t, s), openJute(t, s)
				clock.skipped.Add(int64(c.stall))
				time.Sleep(c.since)

				// The server reads both writes before it learns that they are abandoned.
				call, cancel := context.WithCancel(t.Context())
				go etcd.Do(call, &kv.Op{Kind: kv.Put, Span: kv.Span{Key: "a"}}, false, time.Second)
				request := createA
				if err := leaving.Send(&request); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				cancel()
				if err := leaving.Cut(); err != nil {
					t.Fatal(err)
				}

				do(t, staying, jute.Request{Op: jute.OpCreate, Path: "/b", ACL: openToAll}, jute.CodeOK)
				want := jute.CodeNoNode
				if c.applies {
					want = jute.CodeOK
				}
				do(t, staying, jute.Request{Op: jute.OpExists, Path: "/a"}, want)
				got, _, err := etcd.Do(t.Context(), &kv.Op{Kind: kv.Range, Span: kv.Span{Key: "a"}}, false, time.Second)
				if err != nil || (got.Count == 1) != c.applies {
					t.Errorf("got %+v, %v; want the key: %t", got, err, c.applies)
				}
			})
		})
	}
}

func TestHeldWriteThatWaitedDuringStallGetsNoGrace(t *testing.T) {
	for protocol, open := range leavingWriters {
		bubble.Run(t, protocol, func(t *testing.T) {
			clock := &jumpingClock{Clock: bubble.Clock{Start: time.Now()}}
			s, _ := startSlowLog(t, 0, withZooKeeper, withEtcd, func(c *Config) { c.Clock = clock })
			start, leave, applied := open(t, s, 300_000)
			defer occupyWindow(s, 1)()
			clock.skipped.Add(int64(time.Second))
			start()
			synctest.Wait()
			leave()
			time.Sleep(time.Second)
			if applied() {
				t.Error("the write was applied")
			}
		})
	}
}

func TestCloseSessionFollowsHeldWriteAfterStall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		clock := &jumpingClock{Clock: bubble.Clock{Start: time.Now()}}
		s, _ := startSlowLog(t, 0, withZooKeeper, func(c *Config) { c.Clock = clock })
		defer occupyWindow(s, 1)()
		large := jute.Request{Op: jute.OpCreate, Path: "/a", Data: make([]byte, 300_000), ACL: openToAll}
		c := openJute(t, s)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/e", Mode: 1, ACL: openToAll}, jute.CodeOK)
		clock.skipped.Add(int64(time.Second))
		if err := errors.Join(c.Send(&large), c.Send(&jute.Request{Op: jute.OpCloseSession}), c.Cut()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if exists(s, "/a") || exists(s, "/e") {
			t.Errorf("the write was applied: %t; the session is open: %t", exists(s, "/a"), exists(s, "/e"))
		}
	})
}

func TestWriteBehindSlowCommitGetsNoGraceAfterStall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		clock := &jumpingClock{Clock: bubble.Clock{Start: time.Now()}}
		s, log := startSlowLog(t, 0, withZooKeeper, func(c *Config) { c.Clock = clock })
		leaving := openJute(t, s)
		log.stall()
		s.proposer.Schedule(proposer.Beat)
		synctest.Wait()
		clock.skipped.Add(int64(time.Second))
		s.lease.CheckStall(s.now())
		request := createA
		if err := errors.Join(leaving.Send(&request), leaving.Cut()); err != nil {
			t.Fatal(err)
		}
		time.Sleep((stallDrain + hangUpGrace) / 2)
		log.resume()
		do(t, openJute(t, s), jute.Request{Op: jute.OpExists, Path: "/a"}, jute.CodeNoNode)
	})
}

func TestLargeWriteGetsOnePromptAttemptAfterHangUp(t *testing.T) {
	large := func(path string) jute.Request {
		return jute.Request{Op: jute.OpCreate, Path: path, Data: make([]byte, 400_000), ACL: openToAll}
	}
	createB := jute.Request{Op: jute.OpCreate, Path: "/b", ACL: openToAll}
	for stall, want := range map[time.Duration]jute.Code{hangUpGrace / 4: jute.CodeOK, hangUpGrace * 2: jute.CodeNoNode} {
		t.Run(stall.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, log := startSlowLog(t, 0, withZooKeeper)
				hangUpAfter(t, s, log, stall, large("/a"), createB, jute.Request{Op: jute.OpCloseSession})
				c := openJute(t, s)
				do(t, c, jute.Request{Op: jute.OpExists, Path: "/a"}, want)
				do(t, c, jute.Request{Op: jute.OpExists, Path: "/b"}, want)
				do(t, c, jute.Request{Op: jute.OpExists, Path: "/e"}, jute.CodeNoNode)
				do(t, c, large("/c"), jute.CodeOK) // no permit has leaked
			})
		})
	}
}

func TestLargeEtcdWriteWaitsWhileSmallOnesPass(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := startSlowLog(t, 0, func(c *Config) { c.EtcdAddr = "127.0.0.1:2379" })
		client := openEtcd(t, s)
		put := func(ctx context.Context, bytes int) error {
			_, _, err := client.Do(ctx, &kv.Op{Kind: kv.Put, Span: kv.Span{Key: "k"}, Value: make([]byte, bytes)}, false, time.Second)
			return err
		}
		release := occupyWindow(s, 1)
		waited := make(chan error, 1)
		go func() { waited <- put(t.Context(), 400_000) }()
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if put(impatient, 400_000) == nil {
			t.Error("a large write has passed a full window")
		}
		if err := put(t.Context(), 100); err != nil {
			t.Errorf("a small write: %v", err)
		}
		time.Sleep(etcd.RequestTimeout - time.Second/2) // with the other, beyond the request timeout
		release()
		if err := <-waited; err != nil {
			t.Errorf("the waiting write: %v", err)
		}
	})
}
