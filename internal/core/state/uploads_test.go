package state

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const testPartBytes = 400

// largeCreate returns a request whose last testPartBytes are node data.
func largeCreate(seq session.Seq, path string) []byte {
	return request(wire.Create, seq, znode.Op{Kind: znode.OpCreate, Path: path, Data: bytes.Repeat([]byte("0123456789"), 100)})
}

// upload opens an upload with the last testPartBytes of request, and returns the rest.
func (r *replica) upload(number uint64, user, key string, request []byte) (front []byte) {
	split := len(request) - testPartBytes
	r.do(func(b *Batch) {
		b.OpenUpload(number, user, key)
		b.Part(number, 0, request[split:])
	})
	return request[:split]
}

func (r *replica) joinWrite(number uint64, id session.ID, front []byte) []string {
	return r.do(func(b *Batch) {
		b.Join(number, testPartBytes)
		b.Write(id, 0, wire.CodeOK, front)
	})
}

func (r *replica) wantUploadBytes(want int64) {
	r.t.Helper()
	if got := r.s.UploadBytes(); got != want {
		r.t.Errorf("uploads hold %d bytes, want %d", got, want)
	}
}

// TestUploadEqualsWholeWrite sends the same writes whole to one state and in random parts to
// another, which also gets duplicate entries and restarts from snapshots.
func TestUploadEqualsWholeWrite(t *testing.T) {
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		whole, parted := newReplicaAt(t, LevelNewest), newReplicaAt(t, LevelNewest)
		id := whole.open(10_000)
		parted.open(10_000)
		var entries [][]byte
		propose := func(fill func(*Batch)) []string {
			if len(entries) > 0 && rng.IntN(2) == 0 {
				parted.apply(entries[rng.IntN(len(entries))])
			}
			if rng.IntN(8) == 0 {
				parted.restoreFromSnapshot()
			}
			entries = append(entries, parted.entry(fill))
			return parted.apply(entries[len(entries)-1])
		}
		for number, seq := uint64(1), session.Seq(1); number <= 6; number++ {
			value := make([]byte, 200+rng.IntN(1000))
			for i := range value {
				value[i] = byte(rng.Uint32())
			}
			body := request(wire.Create, seq, znode.Op{Kind: znode.OpCreate, Path: "/n", Mode: znode.ModePersistentSequential, Data: value})
			write := func(b *Batch, body []byte) { b.Write(id, 0, wire.CodeOK, body) }
			switch rng.IntN(3) {
			case 0:
				body = (&kv.Op{Kind: kv.Put, Span: kv.Span{Key: "k"}, Value: value}).Append(nil)
				write = func(b *Batch, body []byte) { b.Etcd(number, 1, &access.Identity{}, keyspace.Root(""), body) }
				seq--
			case 1:
				write = func(b *Batch, body []byte) { b.WriteBrief(id, 1, wire.CodeOK, body) }
			}
			seq++
			propose(func(b *Batch) { b.OpenUpload(number, "", "") })
			end := len(body)
			for end > FrontBytesMin && rng.IntN(4) > 0 {
				start := FrontBytesMin + rng.IntN(end-FrontBytesMin)
				propose(func(b *Batch) { b.Part(number, len(body)-end, body[start:end]) })
				end = start
			}
			told := propose(func(b *Batch) {
				b.Join(number, len(body)-end)
				write(b, body[:end])
			})
			whole.header.TimeMS = parted.header.TimeMS - 1
			parted.want(told, whole.do(func(b *Batch) { write(b, body) })...)
		}
		if parted.s.Zxid() < 7 || parted.s.Tree().Digest() != whole.s.Tree().Digest() || parted.s.Sessions().Digest() != whole.s.Sessions().Digest() {
			t.Errorf("seed %d: the states differ at zxid %d", seed, parted.s.Zxid())
		}
		parted.wantUploadBytes(0)
	}
}

func TestSnapshotIgnoresLaterParts(t *testing.T) {
	r := newReplicaAt(t, LevelNewest)
	id := r.open(10_000)
	front := r.upload(1, "", "", largeCreate(1, "/a"))
	r.upload(2, "", "", largeCreate(2, "/b"))
	snapshot, digest := r.s.Snapshot(), r.s.Digest()
	defer snapshot.Close()
	r.do(func(b *Batch) { b.Part(2, testPartBytes, []byte("more")) })
	r.joinWrite(1, id, front)
	var saved bytes.Buffer
	if err := snapshot.WriteTo(&saved, new(sync.Mutex), nil); err != nil {
		t.Fatal(err)
	}
	r.load(saved.Bytes())
	r.wantUploadBytes(2 * testPartBytes)
	if r.s.Digest() != digest {
		t.Error("the snapshot differs from the state at its start")
	}
}

func TestUploadCommandsHaveNoEffectBelowTheirLevel(t *testing.T) {
	r := newReplicaAt(t, feature.Parts-1)
	before := r.s.Digest()
	r.upload(1, "", "", largeCreate(1, "/a"))
	if r.s.Digest() != before {
		t.Error("an upload was opened")
	}
}

func TestJoinWithoutUploadUsesNoSequenceNumber(t *testing.T) {
	r := newReplicaAt(t, LevelNewest)
	id := r.open(10_000)
	front := r.upload(1, "", "", largeCreate(1, "/a"))
	r.do(func(b *Batch) { b.CloseUpload(1) })
	r.want(r.joinWrite(1, id, front))
	r.upload(2, "", "", largeCreate(1, "/a"))
	r.want(r.joinWrite(2, id, front), "2: Created /a", "reply ok 2")
	r.want(r.joinWrite(2, id, front), "reply ok 2")
}

func TestUploadOutlastsWriteThatIsNotExecuted(t *testing.T) {
	for _, fate := range []Fate{Withdrawn, Refused} {
		r, body := newReplicaAt(t, LevelNewest), largeCreate(1, "/a")
		id := r.open(10_000)
		front := r.upload(1, "", "", body)
		entry := r.entry(func(b *Batch) {
			b.Join(1, testPartBytes)
			b.Write(id, 0, wire.CodeOK, front)
		})
		r.apply(Revise(entry, []Fate{Kept, fate}))
		r.apply(entry)
		if _, found := r.s.FindResumable("", body); !found || r.s.Tree().Get("/a") != nil {
			t.Errorf("fate %d: the upload is gone, or the write was applied", fate)
		}
	}
}

func TestUploadIsResumedOnlyIfIdleAndBySameUser(t *testing.T) {
	body := largeCreate(1, "/a")
	closeIt := func(r *replica) { r.do(func(b *Batch) { b.CloseUpload(1) }) }
	for name, tc := range map[string]struct {
		interrupt    func(*replica)
		user         string
		request      []byte
		found, waits bool
	}{
		"closed":             {closeIt, "ann", body, true, false},
		"another header":     {closeIt, "ann", largeCreate(1000, "/a"), true, false},
		"another user":       {closeIt, "bob", body, false, false},
		"another value":      {closeIt, "ann", bytes.ReplaceAll(body, []byte("9"), []byte("x")), false, false},
		"no front left":      {closeIt, "ann", body[len(body)-testPartBytes-FrontBytesMin+1:], false, false},
		"live":               {func(r *replica) { r.pass(2 * uploadRetentionMS) }, "ann", body, false, true},
		"live, another user": {func(*replica) {}, "bob", body, false, false},
		"server restarted":   {func(r *replica) { r.header.Boot++; r.advance(1) }, "ann", body, true, false},
		"server silent":      {func(r *replica) { r.header.Server = 3; r.pass(uploadSilenceMS) }, "ann", body, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplicaAt(t, LevelNewest)
			r.upload(1, "ann", "key", body)
			source := Resumable{position{1, 1, 1}, testPartBytes}
			tc.interrupt(r)
			r.header.Server = 2
			if from, found := r.s.FindResumable(tc.user, tc.request); found != tc.found || found && from != source {
				t.Errorf("FindResumable = %v, %t", from, found)
			}
			if waits := r.s.UploadPrecedes(r.header, 0, tc.user, "key"); waits != tc.waits {
				t.Errorf("UploadPrecedes = %t", waits)
			}
			if _, opened := r.s.Uploaded(r.header, 1); opened {
				t.Error("the upload is open too early")
			}
			// Apply cannot compare the content, but checks everything else again.
			r.do(func(b *Batch) { b.ResumeUpload(1, tc.user, "key", source) })
			if size, opened := r.s.Uploaded(r.header, 1); !opened || (size > 0) != (tc.user == "ann" && !tc.waits) {
				t.Errorf("Uploaded = %d, %t", size, opened)
			}
			r.wantUploadBytes(testPartBytes)
		})
	}
}

func TestUploadsWithOneKeyDoNotWaitForEachOther(t *testing.T) {
	r := newReplicaAt(t, LevelNewest)
	r.upload(1, "", "key", largeCreate(1, "/a"))
	r.upload(2, "", "key", largeCreate(1, "/a"))
	r.upload(3, "", "", largeCreate(1, "/a"))
	waits := func(number uint64, key string) bool { return r.s.UploadPrecedes(r.header, number, "", key) }
	if waits(1, "key") || !waits(2, "key") || waits(4, "") || waits(4, "other") {
		t.Error("only the second upload must wait")
	}
}

func TestUploadsAreBoundedAndCharged(t *testing.T) {
	r := newReplicaAt(t, LevelNewest)
	before := r.s.Footprint()
	for number := range uint64(2 * openUploadsMax) {
		r.upload(number+1, "", "", largeCreate(1, "/a"))
	}
	r.do(func(b *Batch) { b.Part(1, testPartBytes, make([]byte, UploadBytesMax)) })
	if got := r.s.Footprint() - before; got != openUploadsMax*testPartBytes {
		t.Errorf("the footprint has grown by %d bytes", got)
	}
	r.header.Boot++
	r.advance(1)
	r.wantUploadBytes(closedUploadsMax * testPartBytes)
}

func TestUploadIsDropped(t *testing.T) {
	for name, drop := range map[string]func(*replica){
		"closed":      func(r *replica) { r.do(func(b *Batch) { b.CloseUpload(1) }); r.pass(uploadRetentionMS) },
		"server left": func(r *replica) { r.header.Server = 2; r.pass(uploadRetentionMS) },
		"restored": func(r *replica) {
			if err := r.s.Refound(); err != nil {
				t.Fatal(err)
			}
		},
	} {
		r := newReplicaAt(t, LevelNewest)
		r.upload(1, "", "", largeCreate(1, "/a"))
		if !r.s.NeedsClock() {
			t.Error("an upload does not keep the clock running")
		}
		drop(r)
		if r.s.UploadBytes() != 0 || r.s.NeedsClock() {
			t.Errorf("%s: the upload remains", name)
		}
	}
}

func TestUploadFitsLargestRequest(t *testing.T) {
	if UploadBytesMax < 2*wire.FrameMax || UploadBytesMax > snapshotChunkBytesMax/2 {
		t.Errorf("UploadBytesMax is %d", UploadBytesMax)
	}
	if header := wire.AppendBareHeader(nil, 255, 1<<31-1, 1<<63, 1<<63); len(header) > FrontBytesMin {
		t.Errorf("a header can have %d bytes", len(header))
	}
}
