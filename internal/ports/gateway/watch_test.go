package gateway_test

import (
	"bytes"
	"flag"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestWatch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		s, c := serve(t, cluster, 0), cluster.Client(t)
		children := s.follow(t, "/v1/watch/a")
		all := s.follow(t, "/v1/watch/a?recursive=true&data=true")
		_, err := c.Multi(t.Context(), client.CreateOp("/a", []byte("one")), client.CreateOp("/a/b", []byte{0xff}))
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Delete(t.Context(), "/a/b"); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{`{"type":"Created","path":"/a","zxid":"0x`, `{"type":"ChildrenChanged","path":"/a","zxid":"0x`} {
			if e := children.next(); !strings.HasPrefix(e.data, want) {
				t.Errorf("%+v, want %s", e, want)
			}
		}
		first, second, third := all.next(), all.next(), all.next()
		if first.id != "" || !strings.HasPrefix(first.data, `{"type":"Created","path":"/a","text":"one","stat":{`) {
			t.Errorf("in the middle of a transaction: %+v", first)
		}
		if second.id == "" || !strings.Contains(second.data, `"path":"/a/b","base64":"/w==","stat":{`) {
			t.Errorf("at the end of a transaction: %+v", second)
		}
		if !strings.HasPrefix(third.data, `{"type":"Deleted","path":"/a/b","zxid":"`+third.id) {
			t.Errorf("%+v", third)
		}
		for _, again := range []*events{s.follow(t, "/v1/watch/a?recursive=true&since="+second.id), s.follow(t, "/v1/watch/a?recursive=true", "Last-Event-ID: "+second.id)} {
			if e := again.next(); e != third {
				t.Errorf("continued after %s: %+v, want %+v", second.id, e, third)
			}
		}
		s.run(t, []step{
			{"GET /v1/watch/a", "", "Last-Event-ID: x", 400, "an event ID"},
			{"GET /v1/watch/a?since=x", "", "", 400, "since"},
			{"GET /v1/watch/a?recursiv=true", "", "", 400, "did you mean recursive?"},
			{"HEAD /v1/watch/a", "", "", 200, ""},
		})
	})
}

// A follower whose server has died continues at another one, and misses nothing.
func TestAWatchContinuesAtAnotherServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		sites := []*site{serve(t, cluster, 0), serve(t, cluster, 1), serve(t, cluster, 2)}
		write := func(s *site, n int) {
			if a := s.ask(t, "PUT /v1/nodes/n", fmt.Sprint(n)); a.status >= 300 {
				t.Fatal(a)
			}
		}
		write(sites[1], 0)
		follower := sites[0].follow(t, "/v1/watch/n?data=true")
		for n := 1; n < 10; n++ {
			write(sites[1], n)
			if n == 5 {
				for range 3 {
					follower.next()
				}
				cluster.Kill(0)
				follower.end()
				follower = sites[2].follow(t, "/v1/watch/n?data=true", "Last-Event-ID: "+follower.last)
			}
		}
		for n := 4; n < 10; n++ {
			if e := follower.next(); !strings.Contains(e.data, fmt.Sprintf(`"text":"%d"`, n)) {
				t.Fatalf("%+v, want the value %d", e, n)
			}
		}
	})
}

var followers = flag.Int("followers", 20, "how many clients TestASlowFollower has")

// A follower that reads nothing holds up no other one, and takes bounded memory. When it reads again, it gets what fits, and a gap for the rest.
func TestASlowFollower(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		const (
			writes = 150
			size   = 128 << 10
		)
		cluster := servertest.StartVirtual(t, 1, withSmallMemory)
		s, c := serve(t, cluster, 0), cluster.Client(t)
		if _, _, err := c.Create(t.Context(), "/n", nil); err != nil {
			t.Fatal(err)
		}
		slow := s.follow(t, "/v1/watch/n?data=true")
		var reading sync.WaitGroup
		for range *followers {
			f := s.follow(t, "/v1/watch/n")
			reading.Go(func() {
				for n := range writes {
					if e := f.next(); !strings.Contains(e.data, "DataChanged") {
						t.Errorf("event %d: %+v", n, e)
						return
					}
				}
			})
		}
		begin := time.Now()
		for n := range writes {
			if _, err := c.Set(t.Context(), "/n", bytes.Repeat([]byte{byte('a' + n%26)}, size)); err != nil {
				t.Fatal(err)
			}
		}
		reading.Wait()
		var memory runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&memory)
		t.Logf("%d followers had %d changes each in %v; heap in use %d MiB", *followers, writes, time.Since(begin), memory.HeapInuse>>20)
		for taken := 0; ; taken++ {
			if e := slow.next(); e.name == "gap" {
				break
			} else if e.data == "" || taken == writes {
				t.Fatalf("after %d events: %+v, want a gap", taken, e)
			}
		}
	})
}

func TestSlowFollowerGetsNoGapWhileMemoryIsPlentiful(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const writes = 100
		cluster := servertest.StartVirtual(t, 1)
		s, c := serve(t, cluster, 0), cluster.Client(t)
		if _, _, err := c.Create(t.Context(), "/n", nil); err != nil {
			t.Fatal(err)
		}
		slow := s.follow(t, "/v1/watch/n?data=true")
		for range writes {
			if _, err := c.Set(t.Context(), "/n", bytes.Repeat([]byte("x"), 128<<10)); err != nil {
				t.Fatal(err)
			}
		}
		for n := range writes {
			if e := slow.next(); !strings.Contains(e.data, "DataChanged") {
				t.Fatalf("event %d: %.100s", n, e.data)
			}
		}
	})
}

func TestLargeDeletionCausesNoGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const nodes = 12_000 // three times the Go client's default backlog
		cluster := servertest.StartVirtual(t, 1)
		s, c := serve(t, cluster, 0), cluster.Client(t)
		for first := 0; first < nodes; first += 500 {
			var ops []client.Op
			for i := range 500 {
				ops = append(ops, client.CreateOp(fmt.Sprint("/n/", first+i), nil, client.Parents()))
			}
			if _, err := c.Multi(t.Context(), ops...); err != nil {
				t.Fatal(err)
			}
		}
		changes := s.follow(t, "/v1/watch/n?recursive=true")
		if _, err := c.DeleteTree(t.Context(), "/n"); err != nil {
			t.Fatal(err)
		}
		for n := range nodes {
			if e := changes.next(); !strings.Contains(e.data, "Deleted") {
				t.Fatalf("event %d: %+v", n, e)
			}
		}
	})
}

func TestEvictedTransactionCausesNoGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.HistorySize = 1 << 20 })
		s, c := serve(t, cluster, 0), cluster.Client(t)
		for _, path := range []string{"/n/watched", "/n/a", "/n/b", "/n/c"} {
			if _, _, err := c.Create(t.Context(), path, make([]byte, 512<<10), client.Parents()); err != nil {
				t.Fatal(err)
			}
		}
		follower := s.follow(t, "/v1/watch/n/watched")
		s.expect(t, 200, "DELETE /v1/nodes/n?recursive=true", "") // larger than the history
		follower.want(t, "Deleted")
	})
}
