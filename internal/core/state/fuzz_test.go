package state

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// FuzzEntryOnState: whatever an entry holds, it does the same to a state that has nodes and sessions as to one that was
// restored from a snapshot of it, and what is left is a state: what it says about itself is true, and it can be restored.
// One state is that of a cluster in use, the other one is in the middle of an import.
func FuzzEntryOnState(f *testing.F) {
	tr, used := newTraffic(4), New()
	applyAll(used, goldenEntry(func(b *Batch) { b.Raise(feature.First, LevelNewest, goldenCluster) }))
	for range 40 {
		entry, _ := tr.next(used)
		applyAll(used, entry)
	}
	for range 12 {
		entry, _ := tr.next(used)
		f.Add(entry)
	}
	g := newGenerator(3)
	for range 12 {
		f.Add(g.next(used))
	}
	v := newVisiting(f)
	v.do(func(b *Batch) { b.Raise(v.s.Level(), LevelNewest, goldenCluster) })
	v.imports(part(0, false, foreign[:2]...))
	for number := range uint64(3) {
		next := wire.Request{Kind: wire.Import, Seq: 2, Ack: 1, Import: part(number, number == 1, foreign[2:]...)}
		f.Add(v.entry(func(b *Batch) { b.Write(v.id, 0, wire.CodeOK, wire.AppendRequest(nil, &next)[4:]) }))
	}
	f.Add(v.entry(func(b *Batch) {
		b.WriteBrief(v.id, 1, wire.CodeOK, request(wire.Create, 2, create("/locks/n-", znode.ModeEphemeralSequential)))
		b.Identify(v.id, 1, 3, &alice)
		b.Observe(0, 4, true)
	}))
	front := v.upload(1, "", "key", largeCreate(2, "/large"))
	f.Add(v.entry(func(b *Batch) {
		b.Join(1, testPartBytes)
		b.Write(v.id, 0, wire.CodeOK, front)
		b.ResumeUpload(2, "", "key", Resumable{position{1, 1, 1}, testPartBytes})
		b.Part(2, 0, front)
		b.CloseUpload(2)
	}))
	before := [][]byte{snapshotOf(f, used), snapshotOf(f, v.s)}
	f.Fuzz(func(t *testing.T, entry []byte) {
		for _, before := range before {
			a, err := Restore(bytes.NewReader(before))
			if err != nil {
				t.Fatal(err)
			}
			b, err := Restore(bytes.NewReader(before))
			if err != nil {
				t.Fatal(err)
			}
			if applyAll(a, entry) != applyAll(b, entry) || a.Digest() != b.Digest() {
				t.Fatal("the same entry gave two results")
			}
			if err := pictureOf(a).check(); err != nil {
				t.Fatal(err)
			}
			after := snapshotOf(t, a)
			again, err := Restore(bytes.NewReader(after))
			if err != nil || !bytes.Equal(snapshotOf(t, again), after) {
				t.Fatalf("the state does not come back from its snapshot: %v", err)
			}
		}
	})
}

// chunked makes a snapshot of the values of one chunk, with the right checksum: a fuzzer does not find one.
func chunked(values []byte) []byte {
	b := binary.BigEndian.AppendUint32([]byte(snapshotMagic), uint32(len(values)))
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(values, castagnoli))
	return append(append(b, values...), make([]byte, chunkHeadBytes)...)
}

// restoreBase is what Restore allocates for a snapshot of nothing: the shards of the tree, and the first buffer of a chunk.
const restoreBase = 64<<10 + snapshotChunkBytes

// FuzzRestoreValues reads snapshots whose checksums are right and whose values are anything. What is bounded is what the
// records become: a node of 112 bytes with its places in the tree comes from 20 bytes, so it is forty times the bytes, not
// four as for what a peer may send.
func FuzzRestoreValues(f *testing.F) {
	tr, s := newTraffic(8), New()
	f.Add(snapshotOf(f, s)[len(snapshotMagic)+chunkHeadBytes:])
	for _, entries := range []int{3, 10, 30} {
		for range entries {
			entry, _ := tr.next(s)
			applyAll(s, entry)
		}
		snapshot := snapshotOf(f, s)
		f.Add(snapshot[len(snapshotMagic)+chunkHeadBytes : len(snapshot)-chunkHeadBytes])
	}
	uploading := newReplicaAt(f, LevelNewest)
	uploading.upload(1, "ann", "key", largeCreate(1, "/large"))
	snapshot := snapshotOf(f, uploading.s)
	f.Add(snapshot[len(snapshotMagic)+chunkHeadBytes : len(snapshot)-chunkHeadBytes])
	f.Fuzz(func(t *testing.T, values []byte) {
		if len(values) == 0 || len(values) > snapshotChunkBytesMax {
			return
		}
		snapshot := chunked(values)
		var s *State
		var err error
		testkit.AllocatesAtMost(t, 40*len(snapshot)+restoreBase, func() { s, err = Restore(bytes.NewReader(snapshot)) })
		if err != nil {
			return
		}
		if err := pictureOf(s).check(); err != nil {
			t.Fatal(err)
		}
		again, err := Restore(bytes.NewReader(snapshotOf(t, s)))
		if err != nil || again.Digest() != s.Digest() || !slices.Equal(snapshotOf(t, again), snapshotOf(t, s)) {
			t.Fatalf("a state that was restored does not come back from its own snapshot: %v", err)
		}
	})
}
