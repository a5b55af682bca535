package pack

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func packed(entries ...string) (pack []byte) {
	for _, e := range entries {
		pack = add(pack, []byte(e))
	}
	return pack
}

func list(pack []byte) (entries []string) {
	for e := range Entries(pack) {
		entries = append(entries, string(e))
	}
	return entries
}

// The log keeps packs, and all members read them: the bytes never change.
func TestGoldenPack(t *testing.T) {
	long := strings.Repeat("x", 200)
	b := packed("a", "", long)
	if want := "\x02\x01a\x00\xc8\x01" + long; string(b) != want {
		t.Errorf("the bytes are %x, want %x", b, want)
	}
	if got := list(b); !Is(b) || !slices.Equal(got, []string{"a", "", long}) {
		t.Errorf("it has the entries %q", got)
	}
}

func TestADamagedPackEndsBeforeTheDamage(t *testing.T) {
	for name, rest := range map[string]string{
		"an entry that is cut off": "\x05four", "a length without end": "\x80", "a length beyond all memory": "\xff\xff\xff\xff\xff\xff\xff\xff\x7f12",
	} {
		if got := list(append(packed("a", "b"), rest...)); !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func FuzzEntries(f *testing.F) {
	f.Add(packed("a", "", "b"))
	f.Add([]byte("\x02\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if !Is(b) {
			return
		}
		again := []byte{Format}
		for e := range Entries(b) {
			again = add(again, e)
		}
		if !slices.Equal(list(again), list(b)) {
			t.Errorf("%x has other entries than %x", again, b)
		}
	})
}

// packing runs a Packer whose packs take 10 ms each. It returns what was proposed and when, after do has ended and everything was applied. The name
// of an entry ends with its server.
func packing(t *testing.T, do func(add func(entry string))) (log []string) {
	synctest.Test(t, func(t *testing.T) {
		start, p := time.Now(), New()
		var mu sync.Mutex // guards log
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			p.Run(ctx, func(entry []byte) {
				text := string(entry)
				if Is(entry) {
					text = strings.Join(list(entry), "+")
				}
				mu.Lock()
				log = append(log, fmt.Sprint(time.Since(start), " ", text))
				mu.Unlock()
				time.Sleep(10 * time.Millisecond)
			})
		}()
		do(func(entry string) {
			if !p.Add(uint64(entry[len(entry)-1]), []byte(entry)) {
				t.Errorf("no room for %.20q", entry)
			}
		})
		time.Sleep(time.Second)
		cancel()
		<-ended
	})
	return log
}

func TestWhenAPackGoes(t *testing.T) {
	for name, c := range map[string]struct {
		at   map[time.Duration]string // the entries, by when they come
		want []string
	}{
		"an entry that is alone goes at once": {
			map[time.Duration]string{0: "a1", 20: "b1"},
			[]string{"0s a1", "20ms b1"},
		},
		"the next one does not wait for it": {
			map[time.Duration]string{0: "a1", 1: "b2"},
			[]string{"0s a1", "1ms b2"},
		},
		"a pack waits for the servers of the last one, and those that came meanwhile": {
			map[time.Duration]string{0: "a1", 1: "b2", 2: "c3", 10: "d1", 13: "e2"},
			[]string{"0s a1", "1ms b2", "13ms c3+d1+e2"},
		},
		"a server counts once": {
			map[time.Duration]string{0: "a1", 1: "b2", 2: "c1", 3: "d1", 13: "e2"},
			[]string{"0s a1", "1ms b2", "13ms c1+d1+e2"},
		},
		"it waits no longer than the last one took": {
			map[time.Duration]string{0: "a1", 1: "b2", 2: "c3", 10: "d1"},
			[]string{"0s a1", "1ms b2", "21ms c3+d1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := packing(t, func(add func(string)) {
				for ms := range time.Duration(30) {
					if entry, ok := c.at[ms]; ok {
						add(entry)
					}
					time.Sleep(time.Millisecond)
				}
			})
			if !slices.Equal(got, c.want) {
				t.Errorf("proposed %q, want %q", got, c.want)
			}
		})
	}
}

// Two writers are expected after each batch, which takes 4 ms. One is there, and the other comes after a while.
func TestHowLongABatchWaitsForCompany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var batchWait BatchWait
		const never = time.Hour
		wait := func(other time.Duration) time.Duration {
			batchWait.Expect(2, time.Now().Add(-4*time.Millisecond))
			start, wake, there := time.Now(), make(chan struct{}, 1), atomic.Int32{}
			there.Store(1)
			timer := time.AfterFunc(other, func() {
				there.Add(1)
				wake <- struct{}{}
			})
			defer timer.Stop()
			batchWait.Await(t.Context(), func() int { return int(there.Load()) }, wake)
			return time.Since(start)
		}
		var got []time.Duration
		for _, other := range []time.Duration{3, 6, never, never, never, never, never, never, 3, 7} {
			got = append(got, wait(other*time.Millisecond)/time.Millisecond)
		}
		// It waits for 4 ms, and for 8 if the other one has come before. After a wait in vain one batch goes without, after the next three.
		if want := []time.Duration{3, 6, 8, 0, 4, 0, 0, 0, 3, 7}; !slices.Equal(got, want) {
			t.Errorf("waited %d ms, want %d", got, want)
		}

		batchWait.Expect(2, time.Now().Add(-10*time.Millisecond))
		time.Sleep(10 * time.Millisecond)
		start := time.Now()
		batchWait.Await(t.Context(), func() int { return 1 }, nil)
		if took := time.Since(start); took > 0 {
			t.Errorf("a batch that begins later than that waits %v", took)
		}

		batchWait = BatchWait{}
		batchWait.Expect(2, time.Now().Add(-time.Minute)) // there was no quorum
		batchWait.Await(t.Context(), func() int { return 1 }, nil)
		if took := time.Since(start); took != batchWaitMax {
			t.Errorf("a batch after a long one waits %v, want %v", took, batchWaitMax)
		}
	})
}

func TestAPackerHasRoomForSoMuch(t *testing.T) {
	p := New()
	if p.Add(1, make([]byte, EntryBytesMax+1)) {
		t.Error("it has taken an entry that is too large")
	}
	entry, n := make([]byte, EntryBytesMax), 0
	for p.Add(1, entry) {
		n++
	}
	if most := packBytesMax / EntryBytesMax; n < most-1 || n > most || len(p.open) > packBytesMax+1<<10 {
		t.Errorf("%d entries of %d bytes had room", n, len(entry))
	}
	if !p.Add(1, bytes.Repeat([]byte{1}, 100)) {
		t.Error("no room for a small one")
	}
}
