package state

import (
	"bytes"
	"runtime"
	"slices"
	"sync"
	"testing"
	"weak"

	"github.com/coxswain-io/coxswain/znode"
)

func snapshotOf(t testing.TB, s *State) []byte {
	t.Helper()
	n := s.Snapshot()
	defer n.Close()
	var out bytes.Buffer
	if err := n.WriteTo(&out, &sync.Mutex{}, nil); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// A loader's buffers would keep the values of deleted nodes in memory.
func TestRestoredStateReleasesItsLoader(t *testing.T) {
	loader := znode.NewLoader()
	loaded := weak.Make(loader)
	s, err := RestoreWith(bytes.NewReader(snapshotOf(t, New())), loader)
	if err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if loaded.Value() != nil {
		t.Error("the loader is still reachable")
	}
	runtime.KeepAlive(s)
}

// slowWriter applies an entry between any two chunks: a snapshot must not see any of it.
type slowWriter struct {
	bytes.Buffer
	between func()
}

func (w *slowWriter) Write(p []byte) (int, error) {
	w.between()
	return w.Buffer.Write(p)
}

// lockHook applies entries before each shard of the tree is looked at.
type lockHook struct{ before func() }

func (l lockHook) Lock()   { l.before() }
func (l lockHook) Unlock() {}

func TestSnapshotIsOnePointInTime(t *testing.T) {
	for seed := range uint64(30) {
		g := newGenerator(seed)
		s := New()
		for range 200 {
			applyTo(s, g.next(s))
		}
		want := snapshotOf(t, s)
		n := s.Snapshot()
		more := func() { applyTo(s, g.next(s)) }
		w := &slowWriter{between: more}
		if err := n.WriteTo(w, lockHook{more}, nil); err != nil {
			t.Fatal(err)
		}
		n.Close()
		if !bytes.Equal(w.Bytes(), want) {
			t.Fatalf("seed %d: writes that came while a snapshot was written are in it", seed)
		}
	}
}

// holdingLock lets each acquisition copy a fixed number of shards.
type holdingLock struct {
	lockHook
	shards, asked, acquisitions int
}

func (l *holdingLock) Unlock() {
	l.acquisitions++
	l.asked = 0
}

func (l *holdingLock) MayHold() bool {
	l.asked++
	return l.asked < l.shards
}

func TestSnapshotCopiesShardsWhileItMayHoldTheLock(t *testing.T) {
	for shards, acquisitions := range map[int]int{1: 256, 2: 128, 100: 3, 1000: 1} {
		g := newGenerator(uint64(shards))
		s := New()
		for range 200 {
			applyTo(s, g.next(s))
		}
		want := snapshotOf(t, s)
		n := s.Snapshot()
		more := func() { applyTo(s, g.next(s)) }
		w, lock := &slowWriter{between: more}, &holdingLock{lockHook: lockHook{more}, shards: shards}
		if err := n.Consume(w, lock, nil); err != nil {
			t.Fatal(err)
		}
		n.Close()
		if lock.acquisitions != acquisitions {
			t.Errorf("%d shards at a time: %d acquisitions, want %d", shards, lock.acquisitions, acquisitions)
		}
		if !bytes.Equal(w.Bytes(), want) {
			t.Errorf("%d shards at a time: the snapshot differs from the state at its start", shards)
		}
	}
}

func TestStoppedSnapshot(t *testing.T) {
	s := New()
	n := s.Snapshot()
	defer n.Close()
	stop := make(chan struct{})
	close(stop)
	if err := n.WriteTo(&bytes.Buffer{}, &sync.Mutex{}, stop); err != ErrStopped {
		t.Errorf("got %v, want ErrStopped", err)
	}
}

// TestDamagedSnapshot: a snapshot with any byte changed, or cut anywhere, is refused.
func TestDamagedSnapshot(t *testing.T) {
	g := newGenerator(3)
	s := New()
	for range 60 {
		applyTo(s, g.next(s))
	}
	good := snapshotOf(t, s)
	for i := range good {
		bad := slices.Clone(good)
		bad[i] ^= 1 << (i % 8)
		if _, err := Restore(bytes.NewReader(bad)); err == nil {
			t.Fatalf("a snapshot with byte %d of %d changed was accepted", i, len(good))
		}
		if _, err := Restore(bytes.NewReader(good[:i])); err == nil {
			t.Fatalf("a snapshot cut at byte %d of %d was accepted", i, len(good))
		}
	}
}
