package server

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// A program that writes and exits cannot wait for several commits, and the rest of its write must
// not follow the next program's write.
func TestUploadIsCompletedAtOnceOrNeverForClientThatExits(t *testing.T) {
	for _, protocol := range []string{"etcd connection", "ZooKeeper"} {
		for _, bytes := range []int{250_000, 600_000, 1_000_000} {
			for windows, want := range map[int]bool{0: true, 24: false} {
				bubble.Run(t, fmt.Sprint(protocol, " ", bytes, " behind ", windows), func(t *testing.T) {
					s, _ := startSlowLog(t, hangUpGrace/10, withZooKeeper, withEtcd)
					start, leave, applied := leavingWriters[protocol](t, s, bytes)
					time.Sleep(time.Second + hangUpGrace) // between two lease renewals
					release := occupyWindow(s, windows)
					start()
					synctest.Wait()
					leave()
					synctest.Wait()
					release()
					synctest.Wait()
					if inFlight := s.window.InFlight(); (inFlight >= bytes) != want {
						t.Errorf("%d bytes are in flight", inFlight)
					}
					time.Sleep(time.Second)
					if applied() != want {
						t.Errorf("applied = %t", !want)
					}
				})
			}
		}
	}
}

// Writes with equal values all match the parts of an abandoned one, but only one can resume it.
func TestAbandonedUploadIsResumedByOneEqualWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, log := startSlowLog(t, 0)
		const partBytes = 50_000
		request, c := make([]byte, 300_000), &caller{backend: &s.backend}
		abandoned := &upload{caller: c}
		s.proposer.Add(func(b *batch) {
			b.Commands.OpenUpload(abandoned.assignNumber(), "", "")
			b.Commands.Part(abandoned.number, 0, request[:partBytes])
		})
		abandoned.Close()
		synctest.Wait()

		writes := make([]upload, 16)
		poll := func() (resumed, opened, paused int) {
			synctest.Wait()
			for i := range writes {
				u := &writes[i]
				u.caller, u.request = c, request
				sent, waits := u.Poll()
				resumed += sent
				opened += min(int(u.number), 1)
				if waits {
					paused++
				}
			}
			return resumed, opened, paused
		}
		log.stall()
		poll()
		log.resume()
		time.Sleep(100 * time.Millisecond) // virtual
		if resumed, opened, paused := poll(); resumed != partBytes || opened != 1 || paused != 0 {
			t.Errorf("%d bytes were resumed in %d uploads, and %d writes wait", resumed, opened, paused)
		}
	})
}

// loseUpload makes the state give up the next upload of s after its first part.
func loseUpload(s *Server, log *slowLog) {
	log.stall()
	go func() {
		time.Sleep(time.Second)
		s.proposer.Add(func(b *batch) { b.Commands.CloseUpload(s.uploader.opened) })
		log.resume()
	}()
}

func TestLostUploadClosesConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, log := startSlowLog(t, 0, withZooKeeper)
		c := openJute(t, s)
		loseUpload(s, log)
		if got, err := c.Do(jute.Request{Op: jute.OpCreate, Path: "/a", Data: make([]byte, 300_000), ACL: openToAll}); err == nil {
			t.Errorf("got the response %+v", got)
		}
		if exists(s, "/a") {
			t.Error("the write was applied")
		}
		wantIdle(t, s)
	})
}

func TestLostUploadFailsEtcdWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, log := startSlowLog(t, 0, withEtcd)
		c := openEtcd(t, s)
		put := func() error {
			_, _, err := c.Do(t.Context(), &kv.Op{Kind: kv.Put, Span: kv.Span{Key: "k"}, Value: make([]byte, 300_000)}, false, time.Second)
			return err
		}
		loseUpload(s, log)
		if put() == nil {
			t.Error("the write has succeeded")
		}
		if err := put(); err != nil {
			t.Errorf("the retry: %v", err)
		}
		wantIdle(t, s)
	})
}
