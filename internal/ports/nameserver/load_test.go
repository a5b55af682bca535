package nameserver_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

var (
	loadFor  = flag.Duration("dns.for", time.Second, "how long TestLoad asks")
	loadRate = flag.Int("dns.rate", 0, "queries a second in TestLoad, which fails if they are not reached; 0: 1000 if the machine has the time")
)

// TestLoad: while 64 goroutines write, and instances come and go, every query gets the right answer.
func TestLoad(t *testing.T) {
	testkit.SkipSlow(t)
	const clients, writersEach, askers, instances = 8, 8, 32, 10
	s := start(t, 3)
	for i := range instances {
		s.put(t, "web", fmt.Sprint("web-", i), fmt.Sprintf(`{"address":"10.0.0.%d:80","tags":["tag-%d"]}`, i, i%2))
	}
	s.put(t, "changing", "stays", instance(0))
	s.await(t, "stays.changing.service.coxswain A", "10.0.0.0")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var writing sync.WaitGroup
	var writes atomic.Int64
	for i := range clients {
		c := s.Client(t)
		path := fmt.Sprint("/writer-", i)
		if _, _, err := c.Create(ctx, path, nil); err != nil {
			t.Fatal(err)
		}
		for range writersEach {
			writing.Go(func() {
				for ctx.Err() == nil {
					if _, err := c.Set(ctx, path, []byte("value")); err == nil {
						writes.Add(1)
					} else if ctx.Err() == nil {
						t.Error(err)
						return
					}
				}
			})
		}
	}
	writing.Go(func() {
		for ctx.Err() == nil {
			_, _, err := s.client.Create(ctx, "/services/changing/comes-and-goes", []byte(instance(1)))
			if err == nil {
				err = s.client.Delete(ctx, "/services/changing/comes-and-goes")
			}
			if err != nil && ctx.Err() == nil && !client.NotApplied(err) {
				t.Error(err)
				return
			}
		}
	})

	var asking sync.WaitGroup
	var asked, repeated atomic.Int64
	pause := time.Second * askers / time.Duration(cmp.Or(*loadRate, 1000))
	began := time.Now()
	for first := range askers {
		asking.Go(func() {
			a := asker{site: s, repeated: &repeated}
			defer a.close()
			for n := 0; time.Since(began) < *loadFor; n++ {
				time.Sleep(time.Until(began.Add(time.Duration(n) * pause))) // the rate
				q := &questions[(first+n)%len(questions)]
				if got := a.ask(t, q.name, q.kind); got != q.want && got != q.or {
					t.Errorf("%s: got %s, want %s", q.name, got, q.want)
					return
				}
				asked.Add(1)
			}
		})
	}
	asking.Wait()
	took := time.Since(began)
	cancel()
	writing.Wait()
	rate := float64(asked.Load()) / took.Seconds()
	t.Logf("%d queries, %.0f/s; %d were repeated, because a packet was lost; %.0f writes/s", asked.Load(), rate, repeated.Load(), float64(writes.Load())/took.Seconds())
	if rate < 0.95*float64(*loadRate) {
		t.Errorf("%.0f queries a second instead of %d", rate, *loadRate)
	}
}

var questions = []struct {
	name     string
	kind     uint16
	want, or string
}{
	{name: "web.service.coxswain.", kind: dns.TypeA, want: "10.0.0.0, 10.0.0.1, 10.0.0.2, 10.0.0.3, 10.0.0.4, 10.0.0.5, 10.0.0.6, 10.0.0.7, 10.0.0.8, 10.0.0.9"},
	{name: "_web._tcp.service.coxswain.", kind: dns.TypeAAAA, want: "empty"},
	{name: "tag-1.web.service.coxswain.", kind: dns.TypeA, want: "10.0.0.1, 10.0.0.3, 10.0.0.5, 10.0.0.7, 10.0.0.9"},
	{name: "web-3.web.service.coxswain.", kind: dns.TypeSRV, want: "0 1 80 web-3.web.service.coxswain."},
	{name: "changing.service.coxswain.", kind: dns.TypeA, want: "10.0.0.0", or: "10.0.0.0, 10.0.0.1"},
	{name: "nobody.service.coxswain.", kind: dns.TypeA, want: "NXDOMAIN"},
	{name: "example.org.", kind: dns.TypeA, want: "REFUSED"},
}

// asker asks by UDP, and again after a second without an answer, as resolvers do.
type asker struct {
	*site
	conn     *dns.Conn
	repeated *atomic.Int64
}

func (a *asker) ask(t *testing.T, name string, kind uint16) string {
	query := new(dns.Msg).SetQuestion(name, kind)
	for range 5 {
		if a.conn == nil {
			c, err := dns.Dial("udp", a.dns.Addr())
			if err != nil {
				return err.Error()
			}
			a.conn = c
		}
		err := a.conn.SetDeadline(time.Now().Add(time.Second))
		if err == nil {
			err = a.conn.WriteMsg(query)
		}
		if err != nil {
			return err.Error()
		}
		if answer, err := a.conn.ReadMsg(); err == nil && answer.Id == query.Id {
			return short(answer)
		}
		a.close()
		a.repeated.Add(1)
	}
	return "no answer"
}

func (a *asker) close() {
	if a.conn != nil {
		a.conn.Close()
		a.conn = nil
	}
}
