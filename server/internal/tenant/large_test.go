package tenant

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/server/internal/bulk"
)

// narrowLog runs a scheduler whose large writes commit one permit at a time, at 100 KB/s.
type narrowLog struct {
	*Scheduler
	permits []*bulk.Permit
	writes  []*Write
	done    []int // sizes of the writes that have been proposed
}

func runNarrowLog(t *testing.T, test func(*narrowLog)) {
	synctest.Test(t, func(*testing.T) {
		began := time.Now()
		test(&narrowLog{Scheduler: NewScheduler(func() time.Duration { return time.Since(began) }, newBulkWindow())})
	})
}

func (l *narrowLog) hold(c *Client, bytes int) *Write {
	send := func(p *bulk.Permit) { l.permits = append(l.permits, p) }
	w := &Write{Cost: 1, Bytes: bytes, Upload: &fakeUpload{send: send}, Propose: func(p *bulk.Permit) {
		l.done = append(l.done, bytes)
		if p != nil {
			send(p)
		}
	}}
	l.writes = append(l.writes, w)
	l.Hold(c, w)
	return w
}

// step admits what fits, and commits the oldest permit.
func (l *narrowLog) step() {
	l.poll(true)
	grants, _ := l.grant()
	for _, run := range grants {
		run()
	}
	if len(l.permits) > 0 {
		p := l.permits[0]
		l.permits = l.permits[1:]
		time.Sleep(time.Duration(p.Bytes()) * 10 * time.Microsecond)
		p.End(p.Bytes())
	}
}

func TestLargeWriteIsPassedOnlyByUnorderedWrites(t *testing.T) {
	for unordered, want := range map[bool][]int{false: {1 << 20, 10_000}, true: {10_000, 1 << 20}} {
		runNarrowLog(t, func(l *narrowLog) {
			c := &Client{Unordered: unordered}
			l.hold(c, 1<<20)
			l.hold(c, 10_000)
			for range 100 {
				l.step()
			}
			if !slices.Equal(l.done, want) {
				t.Errorf("unordered = %t: the writes were proposed in the order %v", unordered, l.done)
			}
		})
	}
}

func TestLargeWriteWithUnusedPayloadNeedsNoPermit(t *testing.T) {
	runNarrowLog(t, func(l *narrowLog) {
		l.bulk.Admit(bulk.Request{Bytes: 1 << 20, Disconnected: true})
		l.hold(new(Client), 1<<20).PayloadUnused = func() bool { return true }
		l.step()
		if len(l.done) != 1 || l.large != 0 || l.bulk.InFlight() != 1<<20 {
			t.Errorf("proposed %v, with %d bytes in flight", l.done, l.bulk.InFlight())
		}
	})
}

func TestLightWriterPassesBulkLoad(t *testing.T) {
	runNarrowLog(t, func(l *narrowLog) {
		for range 200 {
			l.hold(new(Client), 100_000)
		}
		for range 20 {
			l.step()
		}
		l.hold(new(Client), 10_000)
		began := time.Now()
		for !slices.Contains(l.done, 10_000) {
			l.step()
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the light write waited for %v", took)
		}
	})
}

func TestLargestWriteGetsHalfOfTheBytes(t *testing.T) {
	runNarrowLog(t, func(l *narrowLog) {
		l.hold(new(Client), 1_000_000)
		began := time.Now()
		for time.Since(began) < 22*time.Second {
			l.hold(new(Client), 10_000)
			l.step()
		}
		if !slices.Contains(l.done, 1_000_000) {
			t.Error("shorter writes starve a long one")
		}
	})
}

func TestUploadsAreLimited(t *testing.T) {
	runNarrowLog(t, func(l *narrowLog) {
		most := 0
		for bytes := 2_000_000; bytes > 0; bytes -= 100_000 { // each is the shortest when it arrives
			l.hold(new(Client), bytes)
			for range 3 {
				l.step()
			}
			open := slices.DeleteFunc(slices.Clone(l.writes), func(w *Write) bool {
				u := w.Upload.(*fakeUpload)
				return u.sent == 0 || u.closes > 0
			})
			most = max(most, len(open))
		}
		if most != uploadsMax {
			t.Errorf("up to %d uploads were open, want %d", most, uploadsMax)
		}
	})
}
