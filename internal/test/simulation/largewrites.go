package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	largePath = foreignPrefix + "large"

	// A write of largeBytesMax takes 0.4 to 3 s on each link. The overlay scales the window for large
	// writes to match, so that most are sent in parts.
	largeBytesMin, largeBytesMax = 10_000, 180_000
	narrowRateMin, narrowRateMax = 60_000, 450_000

	// largeAnsweredWithin allows each writer to wait several times for all the others.
	largeAnsweredWithin = 90 * time.Second
)

// largeFaults returns the faults that interrupt transfers. They leave the bandwidth alone.
//
// As a variable, its initializer would make every test binary refer to the deterministic runtime.
func largeFaults() []fault {
	names := []string{
		"kill", "restart", "pause", "isolation", "peer reset", "stalled connection", "transfer", "duplicates", "client reset", "silent client",
	}
	return slices.DeleteFunc(slices.Concat(machineFaults, serverFaults), func(f fault) bool { return !slices.Contains(names, f.name) })
}

// RunLargeWrites is [RunServers] on narrow links, with clients that write large values.
func RunLargeWrites(t *testing.T, cfg Config) *Result {
	cfg.Extra += largeAnsweredWithin
	return (&serverRun{cfg: cfg, faults: largeFaults(), large: true}).run(t)
}

// largeWriter sets one node to large values. Each value begins with the index of its write.
type largeWriter struct {
	*servers
	writes []*largeWrite
}

type largeWrite struct {
	value   []byte
	keyed   bool
	zxids   []znode.Zxid // at which it was applied
	applied time.Time    // most recently
}

// startLargeWrites narrows all links and starts writers, which stop when ctx is done. finish waits
// for their last writes, and then restores the links.
func (s *servers) startLargeWrites(ctx context.Context) (finish func()) {
	l := &largeWriter{servers: s}
	if !s.setUp(func(ctx context.Context, c *client.Client) error {
		_, _, err := c.Create(ctx, largePath, nil)
		return err
	}) {
		return func() {}
	}
	s.truth.observe(l.follow)
	rate := narrowRateMin + s.rng.IntN(narrowRateMax-narrowRateMin)
	var undos []func()
	for _, n := range s.members() {
		undos = append(undos, s.narrowTo(n, rate))
	}
	writers := newGroup()
	context.AfterFunc(ctx, func() { time.AfterFunc(largeAnsweredWithin, writers.cancel) })
	for range 2 + s.rng.IntN(3) {
		write := l.writeInSession
		if s.oneIn(2) {
			write = l.writeUnderKey
		}
		host := s.newClientHost()
		writers.run(func(patience context.Context) {
			for wait(ctx, s.about(thinkMean)) {
				write(patience, host)
			}
			if patience.Err() != nil {
				s.fail("P12: a large write is not answered within %v after the faults", largeAnsweredWithin)
			}
		})
	}
	return func() {
		writers.running.Wait()
		for _, undo := range undos {
			undo()
		}
	}
}

func (l *largeWriter) draw(keyed bool) (index int, w *largeWrite) {
	index = len(l.writes)
	w = &largeWrite{value: make([]byte, largeBytesMin+l.rng.IntN(largeBytesMax-largeBytesMin)), keyed: keyed}
	for i := range w.value { // so that a misplaced part, or one of another write, shows
		w.value[i] = byte(i%251 + index)
	}
	copy(w.value, fmt.Sprintln(index))
	l.writes = append(l.writes, w)
	return index, w
}

func (l *largeWriter) follow(s *step) {
	for _, c := range s.changes {
		if c.Path != largePath {
			continue
		}
		var i int
		fmt.Sscan(string(c.New.Data()[:20]), &i)
		w := l.writes[i]
		if !bytes.Equal(c.New.Data(), w.value) {
			l.fail("P3: large write %d is damaged", i)
		}
		if len(w.zxids) > 0 && (!w.keyed || !l.model.elapsed(w.applied, overlay.KeyRetention)) {
			l.fail("P3: large write %d is applied twice (under a key: %t)", i, w.keyed)
		}
		w.zxids, w.applied = append(w.zxids, c.New.Stat().Mzxid), time.Now()
	}
}

// check compares the result of a write with what was applied.
func (l *largeWriter) check(w *largeWrite, stat client.Stat, err error) {
	switch {
	case err == nil && !slices.Contains(w.zxids, stat.Mzxid):
		l.fail("P3: a large write is acknowledged as transaction %d, but was applied in %v", stat.Mzxid, w.zxids)
	case err == nil:
		l.count("large writes")
	case !errors.Is(err, client.ErrSessionExpired) && !errors.Is(err, context.Canceled):
		l.fail("P3: a large write fails: %v", err)
	}
}

// writeInSession makes one write, which its client resends after each reconnect.
func (l *largeWriter) writeInSession(ctx context.Context, host string) {
	c, err := l.dial(ctx, host, client.Config{SessionTimeout: sessionTimeout})
	if err != nil {
		return
	}
	defer closeClient(c)
	_, w := l.draw(false)
	stat, err := c.Set(ctx, largePath, w.value)
	l.check(w, stat, err)
}

// writeUnderKey repeats one write from new sessions until it is answered, with a timeout that grows
// as that of the HTTP clients does. It then reuses the key for another value.
func (l *largeWriter) writeUnderKey(ctx context.Context, host string) {
	index, w := l.draw(true)
	keyed := client.WithIdempotencyKey(ctx, fmt.Sprint("large-", index))
	set := func(value []byte, timeout time.Duration) (client.Stat, error) {
		call, cancel := context.WithTimeout(keyed, timeout)
		defer cancel()
		c, err := l.dial(call, host, client.Config{SessionTimeout: sessionTimeout})
		if err != nil {
			<-call.Done()
			return client.Stat{}, call.Err()
		}
		defer func() { _ = c.Close(call) }() // after a timeout, the session is left to expire
		return c.Set(call, largePath, value)
	}
	for timeout := callWithin / 4; ctx.Err() == nil; timeout = min(2*timeout, 4*callWithin) {
		stat, err := set(w.value, timeout)
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, client.ErrSessionExpired) {
			continue
		}
		l.check(w, stat, err)
		break
	}
	_, other := l.draw(false)
	_, err := set(other.value, callWithin)
	if errors.Is(err, client.ErrKeyReused) {
		l.count("large write reuses a key")
	} else if err == nil && !l.model.elapsed(w.applied, overlay.KeyRetention) {
		l.fail("K2: another large value is accepted under the key of write %d", index)
	}
}
