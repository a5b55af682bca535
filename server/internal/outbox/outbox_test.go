package outbox

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/znode"
)

// A frame of the model is one line: its kind, its number among that kind, a zxid, and padding.
type frame struct {
	kind   string
	number int
	zxid   znode.Zxid
}

// model is a connection without a server. It is the source of its outbox's postponed events.
type model struct {
	*Outbox
	rng       *rand.Rand
	zxid      znode.Zxid
	postponed []frame
	made      map[string][]frame // what the outbox has accepted, and all events
	received  []byte
	large     bool // some frames exceed a chunk several times
}

func (m *model) Oldest() znode.Zxid {
	if len(m.postponed) == 0 {
		return None
	}
	return m.postponed[0].zxid
}

func (m *model) Deliver(n int) {
	n = min(n, len(m.postponed))
	events := m.postponed[:n]
	m.postponed = m.postponed[n:]
	for _, e := range events {
		m.Event(e.zxid, func(out []byte) []byte { return m.append(out, e) })
	}
}

// next numbers a frame of the given kind.
func (m *model) next(kind string, zxid znode.Zxid) frame {
	f := frame{kind, len(m.made[kind]), zxid}
	m.made[kind] = append(m.made[kind], f)
	return f
}

func (m *model) append(out []byte, f frame) []byte {
	out = fmt.Appendf(out, "%s %d %d ", f.kind, f.number, uint64(f.zxid))
	padding := bytes.Repeat([]byte("."), 1+m.rng.IntN(6)*m.rng.IntN(1000))
	if m.large && m.rng.IntN(20) == 0 {
		padding = bytes.Repeat([]byte("."), 3*ChunkBytes)
	}
	if m.rng.IntN(4) == 0 {
		m.Splice(len(out), padding)
	} else {
		out = append(out, padding...)
	}
	return append(out, '\n')
}

func (m *model) encoder(kind string) ZxidEncoder {
	return func(out []byte, zxid znode.Zxid) []byte { return m.append(out, m.next(kind, zxid)) }
}

// transact commits a transaction whose events may be postponed from any one on.
func (m *model) transact() {
	m.zxid++
	for range m.rng.IntN(6) {
		e := m.next("event", m.zxid)
		if len(m.postponed) > 0 || m.rng.IntN(8) == 0 {
			m.postponed = append(m.postponed, e)
		} else {
			m.Event(e.zxid, func(out []byte) []byte { return m.append(out, e) })
		}
	}
}

// send sends a part of the next frames.
func (m *model) send() {
	f := m.Take()
	if f == nil {
		return
	}
	if m.Take() != nil {
		panic("two senders")
	}
	n := min(f.Len(), m.rng.IntN(40_000))
	sent, _ := Cut(f.Pieces(), n)
	m.received = append(m.received, slices.Concat(sent...)...)
	m.Done(n, KeepBytes)
}

func (m *model) step() {
	m.large = true
	switch roll := m.rng.IntN(20); {
	case roll < 4:
		m.transact()
	case roll < 7:
		m.Reply(m.zxid, func(out []byte) []byte { return m.encoder("reply")(out, m.zxid) })
	case roll < 8:
		m.Reject(m.zxid, m.encoder("reply"))
	case roll < 9: // a break, which has events of its own
		m.zxid++
		for range 3 {
			m.Follow(m.zxid, func(out []byte) []byte { return m.encoder("event")(out, m.zxid) })
		}
	case roll < 11:
		m.Pong(m.zxid, m.encoder("pong"))
	case roll < 16:
		m.Turn(m.rng.IntN(5))
	case m.closed || m.zxid%16 < 8: // otherwise the client pauses
		m.send()
	}
}

// check compares what the client has received with what was made for it.
func (m *model) check() error {
	got, events := map[string]int{}, m.made["event"]
	var claimed znode.Zxid // the client believes that it has all events up to here
	for line := range strings.Lines(string(m.received)) {
		var f frame
		if got["goodbye"] > 0 {
			return fmt.Errorf("%.30q follows the goodbye", line)
		}
		if _, err := fmt.Sscanf(line, "%s %d %d ", &f.kind, &f.number, &f.zxid); err != nil {
			return fmt.Errorf("%.30q: %w", line, err)
		}
		if f != m.made[f.kind][got[f.kind]] {
			return fmt.Errorf("got %v, want %v", f, m.made[f.kind][got[f.kind]])
		}
		got[f.kind]++
		if f.kind != "reply" && f.kind != "pong" {
			continue
		}
		if got["event"] < len(events) && events[got["event"]].zxid <= f.zxid {
			return fmt.Errorf("%v overtakes %v", f, events[got["event"]])
		}
		if f.kind == "pong" && f.zxid < claimed {
			return fmt.Errorf("%v goes back from %v", f, claimed)
		}
		claimed = max(claimed, f.zxid)
	}
	for _, kind := range []string{"reply", "pong", "goodbye"} {
		if got[kind] != len(m.made[kind]) {
			return fmt.Errorf("got %d of %d frames of kind %s", got[kind], len(m.made[kind]), kind)
		}
	}
	return nil
}

func TestOutboxOrderModel(t *testing.T) {
	held := 0
	for seed := range uint64(40) {
		var pool budget.Pool
		m := &model{rng: rand.New(rand.NewPCG(seed, 0)), made: map[string][]frame{}}
		m.Outbox = New(m, pool.NewHolder("", nil))
		for range 200 {
			m.step()
		}
		held += m.HeldReplies()
		m.Close(fmt.Appendf(nil, "goodbye 0 %d \n", uint64(m.next("goodbye", 0).zxid)))
		for !m.Finished() || !m.Empty() {
			m.step()
		}
		if err := m.check(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if m.Queued() != 0 || m.Held() != 0 || m.Footprint() != 0 || pool.Held(budget.Output) != 0 {
			t.Fatalf("seed %d: %d queued, %d held, %d private and %d pinned bytes remain",
				seed, m.Queued(), m.Held(), m.Footprint(), pool.Held(budget.Output))
		}
	}
	if held < 20 {
		t.Errorf("only %d replies were held at a close", held)
	}
}

// behind returns an outbox with one postponed event.
func behind(pool *budget.Pool) *model {
	m := &model{rng: rand.New(rand.NewPCG(1, 0)), zxid: 1, made: map[string][]frame{}}
	m.postponed = append(m.postponed, m.next("event", 1))
	m.Outbox = New(m, pool.NewHolder("", nil))
	return m
}

func TestAbortDropsHeldRepliesAndTheirGoodbye(t *testing.T) {
	var pool budget.Pool
	m := behind(&pool)
	m.Reply(1, func(out []byte) []byte {
		m.Splice(1, []byte("value"))
		return append(out, "<>"...)
	})
	m.Close([]byte("moved"))
	m.Abort([]byte("busy"))
	m.send()
	if string(m.received) != "busy" || !m.Finished() || pool.Held(budget.Output) != 0 {
		t.Errorf("got %q with %d bytes pinned", m.received, pool.Held(budget.Output))
	}
}

func TestEncoderThatPanicsLeavesNoOutput(t *testing.T) {
	var pool budget.Pool
	m := behind(&pool)
	func() {
		defer func() { _ = recover() }()
		m.Reply(0, func(out []byte) []byte {
			m.Splice(1, []byte("value"))
			panic(append(out, "half"...))
		})
	}()
	m.Reply(0, func(out []byte) []byte { return append(out, "whole"...) })
	m.send()
	if string(m.received) != "whole" {
		t.Errorf("got %q", m.received)
	}
}

func TestPongOvertakesAllButTwoChunks(t *testing.T) {
	var pool budget.Pool
	m := behind(&pool)
	m.Turn(1)
	for range 500 {
		m.zxid++
		m.Reply(m.zxid, func(out []byte) []byte { return m.encoder("reply")(out, m.zxid) })
	}
	m.Take()
	m.Done(1, KeepBytes)
	m.Pong(m.zxid, m.encoder("pong"))
	for !m.Empty() {
		m.send()
	}
	const frameMax = 6000
	if at := bytes.Index(m.received, []byte("pong")); at < 0 || at > 2*(ChunkBytes+frameMax) {
		t.Errorf("the pong follows %d of %d bytes", at, len(m.received))
	}
}

func TestPongWaitsForOneLargeValue(t *testing.T) {
	m, value := behind(new(budget.Pool)), make([]byte, 250_000)
	m.Turn(1)
	for range 4 {
		m.zxid++
		m.Reply(m.zxid, func(out []byte) []byte { return append(out, value...) })
	}
	m.Take()
	m.Done(1, KeepBytes)
	m.Pong(m.zxid, m.encoder("pong"))
	for !m.Empty() {
		m.send()
	}
	if at := bytes.Index(m.received, []byte("pong")); at < 0 || at > len(value)+ChunkBytes {
		t.Errorf("the pong follows %d of %d bytes", at, len(m.received))
	}
}

func TestWaitingListsDoNotKeepPageBuffers(t *testing.T) {
	for name, zxid := range map[string]znode.Zxid{"queued": 0, "held": 1} {
		m := behind(new(budget.Pool))
		for range 50 {
			m.Reply(zxid, func(out []byte) []byte {
				return append(GrowForPage(out, LongListEntries), make([]byte, 10_000)...)
			})
		}
		if size := m.Queued() + m.Held(); m.Footprint() > 2*size {
			t.Errorf("%s: %d bytes take %d", name, size, m.Footprint())
		}
	}
}

// sendBatch sends 10 KB of small replies at once, as to a client that pipelines its writes.
func sendBatch(o *Outbox, keepBytes int) {
	var reply [100]byte
	for range 100 {
		o.Reply(0, func(out []byte) []byte { return append(out, reply[:]...) })
	}
	o.Done(o.Take().Len(), keepBytes)
}

func TestBatchesOfRepliesReuseBuffers(t *testing.T) {
	m := behind(new(budget.Pool))
	if allocations := testing.AllocsPerRun(100, func() { sendBatch(m.Outbox, KeepBytes) }); allocations > 1 {
		t.Errorf("%v allocations per batch, want at most 1", allocations)
	}
}

func TestDoneDropsLargerSpares(t *testing.T) {
	const keepBytes = 1 << 10
	m := behind(new(budget.Pool))
	sendBatch(m.Outbox, keepBytes)
	for _, spare := range m.spares {
		if cap(spare.data) > keepBytes {
			t.Errorf("a spare of %d bytes remains, want at most %d", cap(spare.data), keepBytes)
		}
	}
}
