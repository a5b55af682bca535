package server

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
)

// occupyWindow puts the given number of windows in flight until release is called. Behind one
// window, a write proceeds only if its client disconnects. Behind 25, none does.
func occupyWindow(s *Server, windows int) (release func()) {
	permit := s.window.Admit(bulk.Request{Bytes: windows * s.window.Size(), Disconnected: true}) // which may exceed the window
	return func() { permit.End(0) }
}

func withEtcd(c *Config) { c.EtcdAddr = "127.0.0.1:2379" }

// A leavingWriter opens a client. The results start a write, abandon it, and report whether it was
// applied.
type leavingWriter func(t *testing.T, s *Server, bytes int) (start, leave func(), applied func() bool)

func etcdLeavingWriter(exits bool) leavingWriter {
	return func(t *testing.T, s *Server, bytes int) (start, leave func(), applied func() bool) {
		clients := openEtcdClients(t, s, 2)
		writer, reader := clients[0], clients[1]
		call, cancel := context.WithCancel(t.Context())
		start = func() {
			go writer.Do(call, &kv.Op{Kind: kv.Put, Span: kv.Span{Key: "a"}, Value: make([]byte, bytes)}, false, time.Second)
		}
		leave = func() {
			if exits {
				writer.(*etcdClient).owner.Close()
			}
			cancel()
		}
		return start, leave, func() bool {
			got, _, err := reader.Do(t.Context(), &kv.Op{Kind: kv.Range, Span: kv.Span{Key: "a"}}, false, time.Second)
			if err != nil {
				t.Fatal(err)
			}
			return got.Count == 1
		}
	}
}

func zooKeeperLeavingWriter(t *testing.T, s *Server, bytes int) (start, leave func(), applied func() bool) {
	const transit = 5 * time.Millisecond // exceeds the delay of the virtual network
	c := openJute(t, s)
	start = func() {
		if err := c.Send(&jute.Request{Op: jute.OpCreate, Path: "/a", Data: make([]byte, bytes), ACL: openToAll}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(transit)
	}
	leave = func() {
		if err := c.Cut(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(transit)
	}
	return start, leave, func() bool { return exists(s, "/a") }
}

func exists(s *Server, path string) (found bool) {
	s.replica.read(func(st *store) { found = st.Tree().Get(path) != nil })
	return found
}

var leavingWriters = map[string]leavingWriter{
	"etcd call": etcdLeavingWriter(false), "etcd connection": etcdLeavingWriter(true), "ZooKeeper": zooKeeperLeavingWriter,
}

func TestWriteThatWaitsForWindowIsSentOnlyWithinGrace(t *testing.T) {
	for protocol, open := range leavingWriters {
		for waited, want := range map[time.Duration]bool{0: true, hangUpGrace * 9 / 10: true, hangUpGrace: false, 2 * time.Second: false} {
			t.Run(fmt.Sprint(protocol, " after ", waited), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					s, _ := startSlowLog(t, 0, withZooKeeper, withEtcd)
					start, leave, applied := open(t, s, 300_000)
					release := occupyWindow(s, 1)
					start()
					time.Sleep(waited)
					synctest.Wait()
					leave()
					synctest.Wait()
					release()
					time.Sleep(5 * time.Second)
					if want := want && protocol != "etcd call"; applied() != want { // its next write would not wait
						t.Errorf("applied = %t", !want)
					}
				})
			})
		}
	}
}

// A write that is proposed just before its caller gives up gets no new grace period.
func TestGraceOfHeldWriteCountsFromItsArrival(t *testing.T) {
	for protocol, open := range leavingWriters {
		t.Run(protocol, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, log := startSlowLog(t, 0, withZooKeeper, withEtcd)
				start, leave, applied := open(t, s, 100_000)
				release := occupyWindow(s, 1)
				start()
				time.Sleep(time.Second)
				log.stall()
				release()
				synctest.Wait()
				leave()
				synctest.Wait()
				log.resume()
				time.Sleep(time.Second)
				if applied() {
					t.Error("the write was applied")
				}
			})
		})
	}
}

func TestCloseSessionFollowsDroppedHeldWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := startSlowLog(t, 0, withZooKeeper)
		c := openJute(t, s)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/e", Mode: 1, ACL: openToAll}, jute.CodeOK)
		defer occupyWindow(s, 1)()
		for _, r := range []jute.Request{{Op: jute.OpCreate, Path: "/b", Data: make([]byte, 400_000), ACL: openToAll}, createA, {Op: jute.OpCloseSession}} {
			if err := c.Send(&r); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		if err := c.Cut(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(hangUpGrace)
		for _, path := range []string{"/a", "/b", "/e"} {
			if exists(s, path) {
				t.Errorf("%s exists", path)
			}
		}
	})
}

func TestServerIsIdleAfterHangUpAtEachStage(t *testing.T) {
	stall := func(s *Server, log *slowLog) {
		log.stall()
		s.proposer.Schedule(proposer.Beat)
		synctest.Wait()
	}
	// Each stage keeps a write there until resume is called.
	stages := map[string]struct {
		bytes    int
		ticketed bool
		enter    func(*testing.T, *Server, *slowLog) (resume func())
	}{
		"waiting for the window":    {200_000, false, func(_ *testing.T, s *Server, _ *slowLog) func() { return occupyWindow(s, 25) }},
		"able to exceed the window": {400_000, false, func(_ *testing.T, s *Server, _ *slowLog) func() { return occupyWindow(s, 1) }},
		"blocked at a full batch": {100_000, true, func(_ *testing.T, s *Server, log *slowLog) func() {
			stall(s, log)
			s.proposer.Add(func(b *batch) { b.Cost, b.Periodic = proposer.BatchBytesMax, proposer.Beat })
			return log.resume
		}},
		"in the open batch": {100_000, true, func(_ *testing.T, s *Server, log *slowLog) func() {
			stall(s, log)
			return log.resume
		}},
		"in the log": {100_000, true, func(_ *testing.T, _ *Server, log *slowLog) func() {
			log.stall()
			return log.resume
		}},
		"a part is blocked at a full batch": {1_000_000, true, func(_ *testing.T, s *Server, log *slowLog) func() {
			stall(s, log)
			s.proposer.Add(func(b *batch) { b.Cost, b.Periodic = proposer.BatchBytesMax, proposer.Beat })
			return log.resume
		}},
		"a part is in the log": {1_000_000, true, func(_ *testing.T, _ *Server, log *slowLog) func() {
			log.stall()
			return log.resume
		}},
		"applied": {400_000, false, func(*testing.T, *Server, *slowLog) func() { return func() {} }},
	}
	for name, stage := range stages {
		for protocol, open := range leavingWriters {
			for _, waited := range []time.Duration{0, 2 * hangUpGrace} {
				t.Run(fmt.Sprint(name, "/", protocol, " after ", waited), func(t *testing.T) {
					bubble.Test(t, func(t *testing.T) {
						s, log := startSlowLog(t, 0, withZooKeeper, withEtcd)
						start, leave, _ := open(t, s, stage.bytes)
						resume := stage.enter(t, s, log)
						before := s.window.InFlight()
						start()
						time.Sleep(waited)
						synctest.Wait()
						if ticketed := !hasMetric(s, "coxswain_large_write_bytes_in_flight", before); ticketed != stage.ticketed {
							t.Errorf("the write has a permit: %t", ticketed)
						}
						leave()
						time.Sleep(2 * hangUpGrace)
						resume()
						time.Sleep(2 * time.Second)
						wantIdle(t, s)
					})
				})
			}
		}
	}
}

func hasMetric(s *Server, name string, value int) bool {
	var metrics strings.Builder
	s.WriteMetrics(&metrics)
	for line := range strings.Lines(metrics.String()) {
		var got float64
		if _, err := fmt.Sscanf(line, name+" %g", &got); err == nil {
			return got == float64(value)
		}
	}
	return false
}

// wantIdle checks that s has no write in flight, and that its uploads expire.
func wantIdle(t *testing.T, s *Server) {
	t.Helper()
	for _, name := range []string{"coxswain_large_write_bytes_in_flight", "coxswain_requests_in_flight", "coxswain_bytes_in_flight"} {
		if !hasMetric(s, name, 0) {
			t.Errorf("%s is not 0", name)
		}
	}
	time.Sleep(40 * time.Second)
	s.replica.read(func(st *store) {
		if bytes := st.UploadBytes(); bytes != 0 {
			t.Errorf("uploads still hold %d bytes", bytes)
		}
	})
}
