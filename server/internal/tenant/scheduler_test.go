package tenant

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/session"
)

// newBulkWindow returns a window whose parts are not spaced out.
func newBulkWindow() *bulk.Window {
	return bulk.NewWindow(bulk.Log{Round: func() time.Duration { return 0 }, Term: func() uint64 { return 1 }})
}

// fakeUpload passes the permit of each part to send.
type fakeUpload struct {
	send         func(*bulk.Permit)
	sent, closes int
}

func (u *fakeUpload) Poll() (int, bool) { return u.sent, false }
func (u *fakeUpload) Close()            { u.closes++ }

func (u *fakeUpload) Send(p *bulk.Permit) {
	u.sent += p.Bytes()
	u.send(p)
}

// TestSchedulerModel interleaves readers, the dispatcher, Apply, disconnects and changes in
// contention. Each write must be proposed once and in order, and with permits for exactly its bytes
// if it is large. No wakeup may be lost and no state leaked.
func TestSchedulerModel(t *testing.T) {
	type connection struct {
		Client
		sent, proposed int
		closed         bool
	}
	for seed := range uint64(300) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Duration(0)
		window := newBulkWindow()
		s := NewScheduler(func() time.Duration { return now }, window)
		conns := []*connection{{}, {}, {}, {}, {}}
		type entry struct {
			*connection // nil for a part
			permit      *bulk.Permit
		}
		var log []entry
		var grants []func()
		var uploads []*fakeUpload
		disconnected := map[*connection]bool{}
		closeConn := func(i int) {
			conns[i].closed = true
			s.Close(&conns[i].Client)
			conns[i] = new(connection)
		}
		dispatch := func() {
			if len(grants) > 0 {
				grants[0]()
				grants = grants[1:]
			} else if len(s.wake) > 0 {
				<-s.wake
				s.poll(false)
				grants, _ = s.grant()
			}
		}
		apply := func() {
			if len(log) == 0 {
				return
			}
			log[0].permit.End(1) // which keeps the window narrow
			if log[0].connection != nil && !log[0].closed {
				s.Done(&log[0].Client)
			}
			s.Resume()
			log = log[1:]
		}
		write := func(c *connection) {
			c.sent++
			bytes := []int{100, 100, 10_000, 200_000}[random.IntN(4)]
			number, scheduled := c.sent, s.Applies(&c.Client, bytes)
			upload := &fakeUpload{send: func(permit *bulk.Permit) { log = append(log, entry{nil, permit}) }}
			propose := func(permit *bulk.Permit) {
				c.proposed++
				if c.proposed != number || (permit != nil) != (bytes > bulk.SmallBytesMax) {
					t.Fatalf("seed %d: write %d of %d bytes was proposed in position %d with permit %v", seed, number, bytes, c.proposed, permit)
				}
				if permit != nil && upload.sent+permit.Bytes() != bytes {
					t.Fatalf("seed %d: a write of %d bytes had permits for %d", seed, bytes, upload.sent+permit.Bytes())
				}
				if scheduled {
					log = append(log, entry{c, permit})
				}
			}
			if !scheduled {
				propose(nil)
				return
			}
			w := &Write{
				Namespace: []string{"", "a", "b"}[random.IntN(3)], Cost: 1 + random.IntN(20), Bytes: bytes, Release: random.IntN(5) == 0, Propose: propose,
				Upload: upload,
			}
			if permit, admitted := s.Admit(&c.Client, w); admitted {
				propose(permit)
			} else {
				s.Hold(&c.Client, w)
				if w.isLarge() {
					uploads = append(uploads, upload)
				}
			}
		}
		for range 600 {
			now += time.Duration(random.IntN(100)) * time.Microsecond
			switch i, step := random.IntN(len(conns)), random.IntN(100); {
			case step < 2:
				closeConn(i)
			case step < 6:
				s.Contention.light.Store(random.Int32N(3))
			case step < 7:
				s.MarkDisconnected(&conns[i].Client, nil)
				disconnected[conns[i]] = true
			case step < 40:
				write(conns[i])
			case step < 75:
				dispatch()
			default:
				apply()
			}
		}
		for i, c := range conns {
			if disconnected[c] { // its grace period is over
				closeConn(i)
			}
		}
		for len(log)+len(grants)+len(s.wake) > 0 {
			dispatch()
			apply()
		}
		stuck := slices.ContainsFunc(conns, func(c *connection) bool { return c.proposed != c.sent || c.flow != nil })
		if stuck || len(s.namespaces)+len(s.backlogged)+s.large+window.InFlight() > 0 || slices.ContainsFunc(uploads, func(u *fakeUpload) bool { return u.closes != 1 }) {
			t.Fatalf("seed %d: writes are stuck or state has leaked", seed)
		}
	}
}

func TestSchedulerAdmitsOtherTenantsAndReleases(t *testing.T) {
	s := NewScheduler(func() time.Duration { return 0 }, nil)
	s.Contention.light.Store(1)
	held := func(namespace string, release bool) bool {
		_, admitted := s.Admit(new(Client), &Write{Namespace: namespace, Cost: 1, Release: release})
		return !admitted
	}
	for i := range 100 {
		if got := held("busy", false); got != (i >= windowMin) {
			t.Fatalf("connection %d of the busy namespace: held = %v", i, got)
		}
	}
	if held("quiet", false) || held("", false) || held("busy", true) {
		t.Error("another tenant's write or a lock release was held")
	}
}

func TestTenantsThatWaitForPermitsLeaveWindowToSmallWrites(t *testing.T) {
	s := NewScheduler(func() time.Duration { return 0 }, newBulkWindow())
	s.Contention.light.Store(1)
	for range 200 {
		s.Hold(new(Client), &Write{Cost: 500, Bytes: 1 << 20})
	}
	s.bulk.Admit(bulk.Request{Bytes: 1 << 20, Disconnected: true})
	s.grant()
	small := new(Client)
	for i := range windowMin {
		if _, admitted := s.Admit(small, &Write{Cost: 1}); !admitted {
			t.Fatalf("only %d small writes were admitted, want %d", i, windowMin)
		}
	}
}

func TestSmallAndLargeWritesOfOneNamespaceHaveSeparateShares(t *testing.T) {
	small, large := Write{Namespace: "a", Cost: windowMin}, Write{Namespace: "a", Cost: windowMin, Bytes: 10_000}
	for _, order := range [][]Write{{large, large, small}, {small, small, large}} {
		s := NewScheduler(func() time.Duration { return 0 }, newBulkWindow())
		s.Contention.light.Store(1)
		for i := range order {
			s.Hold(new(Client), &order[i])
		}
		if grants, _ := s.grant(); len(grants) != 2 || s.bulk.InFlight() != large.Bytes {
			t.Errorf("got %d grants, want one of each size", len(grants))
		}
	}
}

func TestPipelinedLargeWritesKeepToTheirShare(t *testing.T) {
	s := NewScheduler(func() time.Duration { return 0 }, newBulkWindow())
	s.Contention.light.Store(1)
	s.bulk.Admit(bulk.Request{Bytes: 1 << 20, Disconnected: true}).End(1 << 20) // widens the window
	const tenants, cost = 4, windowMin / 8
	for range tenants {
		c := new(Client)
		for range 20 {
			s.Hold(c, &Write{Cost: cost, Bytes: 10_000})
		}
	}
	if grants, _ := s.grant(); len(grants)*cost != windowMin {
		t.Errorf("%d writes of cost %d were admitted to a window of %d", len(grants), cost, windowMin)
	}
}

func TestWindowFollowsLatency(t *testing.T) {
	var w window
	now := time.Duration(0)
	for _, latency := range []time.Duration{80 * time.Millisecond, 100 * time.Microsecond, 20 * time.Millisecond} {
		now += probeEvery
		for range 10 {
			w.completed(now, now+latency, w.at(now))
			now += latency
		}
		if got, want := w.at(now), max(int(latency/unitTime), windowMin); got != want {
			t.Errorf("window at %v = %d, want %d", latency, got, want)
		}
	}
}

func TestContention(t *testing.T) {
	namespaceOf := func(id session.ID) string { return map[session.ID]string{3: "a", 4: "a"}[id] }
	for name, test := range map[string]struct {
		loads []int // by session
		want  bool
	}{
		"lone writer":     {[]int{1000}, false},
		"similar writers": {[]int{1000, 500, 700}, false},
		"one namespace":   {[]int{3: 1000, 4: 400}, false},
		"light teammate":  {[]int{3: 1000, 4: 1}, true},
		"light writer":    {[]int{1000, 1}, true},
		"light namespace": {[]int{0: 1000, 3: 1, 4: 1}, true},
	} {
		var c Contention
		for id, load := range test.loads {
			for range load {
				c.Observe(0, session.ID(id), 1, namespaceOf)
			}
		}
		if c.Present() != test.want {
			t.Errorf("%s: contention = %v", name, c.Present())
		}
		if c.Observe(time.Minute, 0, 1, namespaceOf); c.Present() || len(c.sessions)+len(c.namespaces) != 1 {
			t.Errorf("%s: idle tenants were not forgotten", name)
		}
	}
}

func TestThrottleAllowsBurstPlusRate(t *testing.T) {
	a, passed := new(Accounts).Of("a"), 0
	for now := time.Duration(0); now <= 10*time.Second; now += time.Millisecond {
		if a.Throttle(now, 50, 1) == "" {
			passed++
		}
	}
	if passed != 550 {
		t.Errorf("%d writes passed in 10 s at 50 per second, want 550", passed)
	}
}

// BenchmarkUncontendedWrite measures what scheduling adds to each write of a lone tenant.
func BenchmarkUncontendedWrite(b *testing.B) {
	s, c := NewScheduler(nil, nil), new(Client)
	for i := 0; b.Loop(); i++ {
		s.Contention.Observe(time.Duration(i)*10*time.Microsecond, session.ID(i%64), 1, func(session.ID) string { return "a" })
		if s.Applies(c, 100) {
			b.Fatal("equal writers were scheduled")
		}
	}
}

func TestContentionIgnoresLoneTenantAfterPause(t *testing.T) {
	for _, namespace := range []string{"", "ads"} {
		var c Contention
		namespaceOf := func(session.ID) string { return namespace }
		c.Observe(0, 1, 1000, namespaceOf)
		if c.Observe(activeFor+halfLife, 1, 1, namespaceOf); c.Present() {
			t.Errorf("a lone tenant of namespace %q contends with itself", namespace)
		}
	}
}
