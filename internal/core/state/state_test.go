package state

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestWriteIsAppliedOnceAndAnsweredAgain(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000) // zxid 1
	r.want(r.write(id, wire.Create, 1, create("/a", 0)), "2: Created /a", "reply ok 2")
	r.want(r.write(id, wire.Create, 1, create("/a", 0)), "reply ok 2") // again: the recorded reply, not NodeExists
	r.want(r.write(id, wire.Create, 3, create("/b", 0)), "reply Gap")
	r.want(r.write(id, wire.Create, 2, create("/a", 0)), "reply NodeExists /a")
	r.want(r.write(id, wire.Create, 2, create("/c", 0)), "reply NodeExists /a") // a failure is recorded as well
	r.want(r.write(id, wire.Set, 3, znode.Op{Kind: znode.OpSet, Path: "/a"}), "3: DataChanged /a", "reply ok 3")
	r.want(r.write(99, wire.Create, 1, create("/x", 0)), "reply SessionExpired")
}

func TestFailedWritesConsumeNoZxid(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	r.want(r.write(id, wire.Create, 1, create("/a/b", 0)), "reply NoNode /a")
	r.want(r.write(id, wire.Multi, 2, znode.Op{Kind: znode.OpCheck, Path: "/"}), "reply ok 1") // checks change nothing
	r.want(r.write(id, wire.Create, 3, create("/a", 0)), "2: Created /a", "reply ok 2")
}

func TestSessionsDeathIsOneTransaction(t *testing.T) {
	for _, how := range []string{"close", "expire", "deadline", "kill"} {
		t.Run(how, func(t *testing.T) {
			r := newReplica(t)
			id := r.open(5000)
			r.write(id, wire.Create, 1, create("/p", 0))
			r.write(id, wire.Create, 2, create("/p/b", znode.ModeEphemeral))
			r.write(id, wire.Create, 3, create("/p/a", znode.ModeEphemeral))
			gone := "5: Deleted /p/a Deleted /p/b"
			switch how {
			case "close":
				r.want(r.write(id, wire.CloseSession, 4), gone, "reply ok 5", "ended 1 OK at 5")
			case "expire":
				r.want(r.do(func(b *Batch) { b.Expire(id, 1) }), gone, "ended 1 SessionExpired at 5 no heartbeat within the session timeout")
				r.want(r.do(func(b *Batch) { b.Expire(id, 1) }))
			case "deadline":
				var told []string
				for len(told) < 2 || told[len(told)-2] == "lease of 1 ended" {
					told = r.advance(session.MaxStepMS)
				}
				r.want(told, gone, "ended 1 SessionExpired at 5 not reattached within the session timeout", "ticked")
			case "kill":
				operator := r.open(5000)
				gone = "6: Deleted /p/a Deleted /p/b"
				told := r.send(operator, wire.Request{Kind: wire.KillSession, Seq: 1, Target: id})
				r.want(told, gone, "ended 1 SessionExpired at 6 session 0x1 was ended by session 0x5", "reply ok 6")
			}
			r.want(r.write(id, wire.Create, 5, create("/x", 0)), "reply SessionExpired")
		})
	}
}

func TestCommandsProposedTwiceTakeEffectOnce(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	open := r.entry(func(b *Batch) { b.Open(7, session.Secret{2}, 5000, "", nil) })
	r.want(r.apply(open), "opened 2 on 1 OK")
	r.want(r.apply(open), "opened 0 on 1 LateAttempt")
	attach := r.entry(func(b *Batch) { b.Attach(id, session.Secret{1}, 2, nil, "") })
	r.want(r.apply(attach), "attached 1 to 1 last 0 OK")
	r.want(r.apply(attach), "attached 1 to 1 last 0 OK")
	r.want(r.do(func(b *Batch) { b.Attach(id, session.Secret{9}, 3, nil, "") }), "attached 1 to 1 last 0 SessionExpired") // a wrong password
	r.want(r.do(func(b *Batch) { b.Expire(id, 1) }))                                                                      // it has been attached anew since
	mark := r.s.Mark()
	step := r.entry(func(b *Batch) { b.Advance(0, 500, NoSlack, mark) })
	r.want(r.apply(step), "ticked")
	r.want(r.apply(step))
}

// TestNamesAreKeptAsBytes: a session's name is for operators' eyes, so nothing in it is an error.
func TestNamesAreKeptAsBytes(t *testing.T) {
	const odd = "worker\x00\xff\xfe"
	long := odd + strings.Repeat("n", 2*session.NameBytesMax)
	r := newReplica(t)
	ids := []session.ID{r.openNamed(5000, ""), r.openNamed(5000, odd), r.openNamed(5000, long)}
	// A proposer that does not cut it.
	r.opens++
	r.want(r.do(func(b *Batch) {
		b.begin(commandOpen, 4)
		b.commands = wire.AppendUint(b.commands, r.opens)
		b.commands = wire.AppendBytes(b.commands, make([]byte, len(session.Secret{})))
		b.commands = wire.AppendString(wire.AppendInt(b.commands, 5000), long)
	}), "opened 4 on 1 OK")
	restored, err := Restore(bytes.NewReader(snapshotOf(t, r.s)))
	if err != nil {
		t.Fatal(err)
	}
	cut := long[:session.NameBytesMax]
	for _, s := range []*State{r.s, restored} {
		for i, want := range []string{"", odd, cut, cut} {
			if info, _ := s.Sessions().Get(append(ids, 4)[i]); info.Name != want {
				t.Errorf("name %q, want %q", info.Name, want)
			}
		}
	}
}

// TestGravesDoNotKeepTheClockRunning: an idle cluster writes nothing, whatever it remembers.
func TestGravesDoNotKeepTheClockRunning(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	if !r.s.NeedsClock() {
		t.Error("a session needs the clock")
	}
	r.do(func(b *Batch) { b.Expire(id, 1) })
	if r.s.Sessions().Tombstones() != 1 || r.s.NeedsClock() {
		t.Errorf("%d tombstones, needs the clock: %v", r.s.Sessions().Tombstones(), r.s.NeedsClock())
	}
}

func TestRefusalUsesUpTheNumber(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	r.want(r.do(func(b *Batch) { b.Write(id, 0, wire.CodeTooLarge, request(wire.Create, 1, create("/a", 0))) }), "reply TooLarge")
	r.want(r.write(id, wire.Create, 2, create("/b", 0)), "2: Created /b", "reply ok 2")
}

func TestUnknownRequestUsesUpTheNumber(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	unknown := wire.AppendArray(nil, 4)
	for _, v := range []uint64{31, 1, 1, 0} { // kind, xid, seq, ack
		unknown = wire.AppendUint(unknown, v)
	}
	r.want(r.do(func(b *Batch) { b.Write(id, 0, wire.CodeOK, unknown) }), "reply Unimplemented")
	r.want(r.write(id, wire.Create, 2, create("/b", 0)), "2: Created /b", "reply ok 2")
}

func TestLowDiskRefusesWhatNeedsRoom(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	r.write(id, wire.Create, 1, create("/a", 0))
	low := func(low bool) {
		r.beats++
		r.do(func(b *Batch) { b.Beat(r.beats, low) })
	}
	low(true)
	r.want(r.write(id, wire.Create, 2, create("/b", 0)), "reply NoSpace /b")
	r.want(r.write(id, wire.Set, 3, znode.Op{Kind: znode.OpSet, Path: "/a"}), "reply NoSpace /a")
	r.want(r.write(id, wire.Multi, 4, znode.Op{Kind: znode.OpDelete, Path: "/a"}, create("/b", 0)), "reply NoSpace")
	r.want(r.write(id, wire.Delete, 5, znode.Op{Kind: znode.OpDelete, Path: "/a"}), "3: Deleted /a", "reply ok 3")
	low(false)
	r.want(r.write(id, wire.Create, 6, create("/b", 0)), "4: Created /b", "reply ok 4")
}

// TestDivergenceIsNoticed: a replica that holds something else than the proposer of an Advance says so.
func TestDivergenceIsNoticed(t *testing.T) {
	a, b := newReplica(t), newReplica(t)
	a.open(5000)
	b.open(5000)
	step := func(from, to session.Clock) []byte {
		return a.entry(func(batch *Batch) { batch.Advance(from, to, NoSlack, a.s.Mark()) })
	}
	for from := session.Clock(0); from < 1000; from += 500 {
		e := step(from, from+500)
		a.want(a.apply(e), "ticked")
		b.want(b.apply(e), "ticked")
	}
	b.s.zxid++ // a fault, as of memory
	e := step(1000, 1500)
	a.apply(e)
	b.want(b.apply(e), "ticked") // the marks were taken before the fault
	e = step(1500, 2000)
	a.want(a.apply(e), "ticked")
	b.want(b.apply(e), "diverged", "ticked")
}

// TestLargeTransactionIsLetGo: what a transaction has deleted is not kept by the room for the next one's changes.
func TestLargeTransactionIsLetGo(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	seq := session.Seq(0)
	write := func(kind wire.Kind, op znode.Op) {
		seq++
		r.send(id, wire.Request{Kind: kind, Seq: seq, Ack: seq - 1, Ops: []znode.Op{op}})
	}
	write(wire.Create, create("/a", 0))
	for i := range 2 * changesKeepMax {
		write(wire.Create, create(fmt.Sprintf("/a/%d", i), 0))
	}
	write(wire.DeleteTree, znode.Op{Kind: znode.OpDeleteTree, Path: "/a"})
	if count, err := wire.DecodeDeleted(r.reply(id, seq).Result); count != 2*changesKeepMax+1 {
		t.Fatalf("%d nodes were deleted (%v)", count, err)
	}
	write(wire.Create, create("/b", 0))
	for _, c := range r.s.changes[1:cap(r.s.changes)] {
		if c.Old != nil || c.New != nil {
			t.Fatalf("%v is kept", c)
		}
	}
	if cap(r.s.changes) > changesKeepMax {
		t.Errorf("there is room for %d changes", cap(r.s.changes))
	}
}

// TestOtherReleasesAreNotTakenForDiverged: the state of a release whose Apply differs may differ; it is not compared. So a
// log that was begun by an older release, which did not state its revision, can be read to its end by this one.
func TestOtherReleasesAreNotTakenForDiverged(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{
		"newer": func(entry []byte) []byte {
			entry[len(entry)-1]++
			return entry
		},
		"without a revision": func(entry []byte) []byte {
			at := bytes.Index(entry, []byte{0x96, byte(commandAdvance)})
			entry[at] = 0x95
			return entry[:len(entry)-1]
		},
	} {
		a, b := newReplica(t), newReplica(t)
		a.open(5000)
		b.open(5000)
		b.s.zxid++
		for from := session.Clock(0); from < 1500; from += 500 {
			e := change(a.entry(func(batch *Batch) { batch.Advance(from, from+500, NoSlack, a.s.Mark()) }))
			a.want(a.apply(e), "ticked")
			if told := b.apply(e); len(told) != 1 || told[0] != "ticked" {
				t.Errorf("%s: told %q", name, told)
			}
		}
	}
}

func TestDamagedEntriesDoNothing(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	good := r.entry(func(b *Batch) {
		b.Write(id, 0, wire.CodeOK, request(wire.Create, 1, create("/a", 0)))
		b.Advance(0, 500, NoSlack, r.s.Mark())
	})
	for n := range good {
		s, other := replay(r), replay(r)
		applyTo(s, good[:n])
		applyTo(other, good[:n])
		if s.Digest() != other.Digest() {
			t.Fatalf("an entry cut at byte %d has no deterministic result", n)
		}
	}
	newer := append([]byte(nil), good...)
	newer[1] = EntryVersion + 1
	if told := r.apply(newer); told != nil {
		t.Errorf("an entry of another version did %q", told)
	}
}

// replay makes a state like r's after one open.
func replay(r *replica) *State {
	c := newReplica(r.t)
	c.open(5000)
	return c.s
}

// TestReplicasAgree: the same entries give the same effects and digests on every replica, also on one that was restored
// from a snapshot in between, and a snapshot of equal states is equal to the byte.
func TestReplicasAgree(t *testing.T) {
	for seed := range uint64(60) {
		g := newGenerator(seed)
		a, b := New(), New()
		for i := range 150 {
			e := g.next(a)
			toldA, toldB := applyTo(a, e), applyTo(b, e)
			if !slices.Equal(toldA, toldB) || a.Digest() != b.Digest() {
				t.Fatalf("seed %d, entry %d: replicas differ:\n%q\n%q", seed, i, toldA, toldB)
			}
			if g.rng.IntN(40) == 0 {
				first := snapshotOf(t, a)
				restored, err := Restore(bytes.NewReader(first))
				if err != nil {
					t.Fatalf("seed %d, entry %d: %v", seed, i, err)
				}
				if second := snapshotOf(t, restored); !bytes.Equal(first, second) {
					t.Fatalf("seed %d, entry %d: a snapshot changes when it is restored and taken again", seed, i)
				}
				b = restored
			}
		}
	}
}

func FuzzStep(f *testing.F) {
	g := newGenerator(1)
	s := New()
	for range 30 {
		e := g.next(s)
		applyTo(s, e)
		f.Add(e)
	}
	f.Fuzz(func(t *testing.T, entry []byte) {
		a, b := New(), New()
		if !slices.Equal(applyTo(a, entry), applyTo(b, entry)) || a.Digest() != b.Digest() {
			t.Fatal("the same entry gave two results")
		}
	})
}

func FuzzRestore(f *testing.F) {
	g := newGenerator(2)
	s := New()
	for range 20 {
		applyTo(s, g.next(s))
	}
	f.Add(snapshotOf(f, s))
	f.Add(snapshotOf(f, New()))
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := Restore(bytes.NewReader(data))
		if err == nil && !bytes.Equal(snapshotOf(t, s), snapshotOf(t, s)) {
			t.Fatal("two snapshots of one state differ")
		}
	})
}
