package proposer

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
)

func newWriter() *Writer {
	return &Writer{Closed: func() bool { return false }, Blocked: func(bool) {}}
}

// start runs p against a log with the given commit latency. The result waits for the log to go
// idle, and returns the submission time and the waiters of each entry. Sleeps use synctest's fake
// clock.
func start(t *testing.T, p *Proposer[string], latency time.Duration) (finish func() string) {
	ctx, cancel := context.WithCancel(t.Context())
	began, done := time.Now(), make(chan error)
	var entries []string
	go func() {
		done <- p.Run(ctx, state.Header{}, func(*Batch[string]) {}, Log{Submit: func(context.Context, []byte) error {
			at, number := time.Since(began), uint64(len(entries)+1)
			time.Sleep(latency)
			stale, _ := p.Claim(number - 1)
			waiters, _ := p.Claim(number)
			if duplicate, _ := p.Claim(number); stale != nil || duplicate != nil {
				t.Errorf("duplicate entries claimed %q and %q", stale, duplicate)
			}
			entries = append(entries, fmt.Sprint(at, " ", strings.Join(waiters, ",")))
			return nil
		}})
	}()
	return func() string {
		time.Sleep(time.Second)
		cancel()
		<-done
		return strings.Join(entries, "; ")
	}
}

func write(p *Proposer[string], from *Writer, delay time.Duration, name string) bool {
	return p.Write(from, delay, func(b *Batch[string]) {
		b.Commands.Write(1, 0, 0, nil)
		b.Await(from, name)
	})
}

func fillUp(b *Batch[string]) { b.Commands.Write(1, 0, 0, make([]byte, BatchBytesMax)) }

func TestProposerBatchesDeferredWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, w := New[string](), newWriter()
		finish := start(t, p, 0)
		write(p, w, 5*time.Millisecond, "a")
		time.Sleep(time.Second)
		write(p, w, 5*time.Millisecond, "b")
		time.Sleep(time.Millisecond)
		write(p, w, 0, "c")
		time.Sleep(time.Millisecond)
		write(p, w, 5*time.Millisecond, "d") // b's timer must not flush it
		if got, want := finish(), "5ms a; 1.001s b,c; 1.007s d"; got != want {
			t.Errorf("entries = %q, want %q", got, want)
		}
	})
}

func TestProposerLingersForPreviousWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := New[string](), time.Now()
		finish := start(t, p, 10*time.Millisecond)
		writers := map[string]*Writer{"a": newWriter(), "b": newWriter(), "c": newWriter(), "d": newWriter()}
		for _, w := range []struct {
			ms   time.Duration
			name string
		}{{0, "a"}, {5, "b"}, {6, "c"}, {12, "a"}, {13, "d"}, {30, "b"}} {
			time.Sleep(w.ms*time.Millisecond - time.Since(began))
			write(p, writers[w.name], 0, w.name)
		}
		if got, want := finish(), "0s a; 12ms b,c,a; 32ms d,b"; got != want {
			t.Errorf("entries = %q, want %q", got, want)
		}
	})
}

func TestProposerAlignsWaitersWithCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New[string]()
		for _, name := range []string{"a", "b"} {
			p.Add(func(b *Batch[string]) { b.Commands.Expire(1, 1) })
			write(p, newWriter(), 0, name)
		}
		if got, want := start(t, p, 0)(), "0s ,a,,b"; got != want {
			t.Errorf("entries = %q, want %q", got, want)
		}
	})
}

func TestProposerBlocksWritesWhileFull(t *testing.T) {
	for _, release := range []string{"batch sealed", "writer closed", "proposer closed"} {
		synctest.Test(t, func(t *testing.T) {
			var closed, blocked atomic.Bool
			p, added := New[string](), make(chan bool, 1)
			p.Add(fillUp)
			go func() { added <- write(p, &Writer{Closed: closed.Load, Blocked: blocked.Store}, 0, "a") }()
			if synctest.Wait(); !blocked.Load() {
				t.Fatal("the write did not block")
			}
			switch release {
			case "batch sealed":
				start(t, p, 0)()
			case "writer closed":
				closed.Store(true)
				p.WakeBlocked()
			case "proposer closed":
				p.Close()
			}
			if got := <-added; got != (release == "batch sealed") || blocked.Load() {
				t.Errorf("%s: added = %t, blocked = %t", release, got, blocked.Load())
			}
		})
	}
}

func TestProposerLimitsHandshakesSeparately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New[string]()
		const fit = handshakeBytesMax / BatchBytesMax
		for i := range fit + 1 {
			if added := p.AddHandshake(fillUp); added != (i < fit) {
				t.Errorf("handshake %d: added = %t", i, added)
			}
		}
		if !write(p, newWriter(), 0, "a") {
			t.Error("handshakes displaced a write")
		}
	})
}
