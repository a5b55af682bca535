package state

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

func TestServersCanBeObservers(t *testing.T) {
	r := newReplica(t)
	observe := func(changes uint64, observes, want bool) {
		t.Helper()
		r.want(r.do(func(b *Batch) { b.Observe(changes, 4, observes) }))
		if got, _ := r.s.Observes(4); got != want {
			t.Errorf("server 4 observes: %v", got)
		}
	}
	first := r.s.Digest()
	observe(0, true, false)
	if r.s.Digest() != first {
		t.Error("the state of a level without observers has changed")
	}
	r.want(r.do(func(b *Batch) { b.Raise(feature.First, feature.Observers, goldenCluster) }), "raised")
	before := r.s.Digest()
	observe(0, true, true)
	observes := r.s.Digest()
	snapshot := snapshotOf(t, r.s)
	observe(1, false, false)
	ended := r.s.Digest()
	observe(0, true, false) // the first one, proposed again
	if before == observes || observes == ended || ended == before || r.s.Digest() != ended {
		t.Errorf("digests %x, %x, %x, %x", before, observes, ended, r.s.Digest())
	}
	restored, err := Restore(bytes.NewReader(snapshot))
	if err != nil || restored.Digest() != observes {
		t.Fatalf("restored: %v", err)
	}
	if is, changes := restored.Observes(4); !is || changes != 1 {
		t.Errorf("restored: server 4 observes: %v, after %d changes", is, changes)
	}
	if err := restored.Refound(); err != nil {
		t.Fatal(err)
	}
	if is, _ := restored.Observes(4); is {
		t.Error("a new cluster has the observers of the old one")
	}
}

// The bytes of the command, and of the observers in a snapshot, never change.
func TestGoldenObserve(t *testing.T) {
	const want = "960102050bcf0000018bcfe5680001940b0004c3"
	entry := goldenEntry(func(b *Batch) { b.Observe(0, 4, true) })
	if got := fmt.Sprintf("%x", entry); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	s, _ := goldenLevel(t, feature.Observers)
	applyTo(s, entry)
	if !bytes.Contains(snapshotOf(t, s), []byte{0x93, 9, 1, 0x91, 4}) {
		t.Error("the observers are written in another way")
	}
}
