package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var (
	modelRoots = []string{keyspace.Root(""), keyspace.Root("team")}
	allKeys    = kv.Span{Key: "\x00", End: kv.Unbounded}
	superUser  = &access.Identity{Super: true}
)

// historyModel is a replica with a short history, and a record of all events.
type historyModel struct {
	*replica
	rng     *rand.Rand
	history *watch.Ring
	events  map[string][]kv.Event // by the parent of the keys
	headers []seenHeader          // since the latest break
	counts  map[EffectKind]int
}

type seenHeader struct {
	root     string
	revision znode.Zxid
	keys     []string
	level    Level
}

func describeVersion(n *znode.Node) string {
	if n == nil {
		return "absent"
	}
	return fmt.Sprint(n.Path(), n.Stat().Mzxid, len(n.Data()), n.Data()[:min(len(n.Data()), 1)])
}

func describeEvents(events []kv.Event) (lines []string) {
	for _, e := range events {
		lines = append(lines, fmt.Sprint(e.Revision, describeVersion(e.Old), describeVersion(e.New)))
	}
	return slices.Sorted(slices.Values(lines))
}

// step applies one command as a server does.
func (m *historyModel) step(fill func(*Batch)) {
	m.s.Begin(m.entry(fill))
	effects := m.s.Step()
	if nodes := m.s.ReplacedACLs(); len(nodes) > 0 {
		m.history.AppendACLs(m.s.ReplacedAt(), nodes, m.header.TimeMS)
	}
	for _, e := range effects {
		m.counts[e.Kind]++
		switch e.Kind {
		case Changed:
			m.history.Append(e.Zxid, e.Changes, m.header.TimeMS)
			for _, c := range e.Changes {
				dir := nodepath.Parent(c.Path)
				m.events[dir] = append(m.events[dir], kv.Event{Revision: e.Zxid, Old: c.Old, New: c.New})
			}
		case Imported, Refounded, Demoted, Promoted:
			m.history.Break(e.Detail, e.Zxid)
			m.headers = nil
		}
	}
}

func (m *historyModel) etcd(root string, op kv.Op) {
	m.step(func(b *Batch) { b.Etcd(m.header.Number+1, 1, superUser, root, op.Append(nil)) })
}

func (m *historyModel) native(r wire.Request) {
	m.step(func(b *Batch) { b.Beat(m.header.Number+1, false) })
	m.step(func(b *Batch) { b.Open(m.header.Number+1, session.Secret{1}, 10_000, "", superUser) })
	r.Xid, r.Seq = 1, 1
	m.step(func(b *Batch) { b.Write(session.ID(m.s.Zxid()), 0, wire.CodeOK, wire.AppendRequest(nil, &r)[4:]) })
}

// restart loads a snapshot with a random part of the history, which may not fit.
func (m *historyModel) restart() {
	saver := m.history.Save(m.s.Zxid(), m.header.TimeMS)
	saver.Limit(m.rng.Int64N(2000))
	if m.s.Level() >= feature.Progress {
		saver.IncludeHeads()
	}
	saver.IncludeKeys()
	m.restoreFromSnapshot()
	loader := watch.NewLoader(m.s.Tree(), m.s.Zxid(), m.rng.Int64N(m.history.MaxBytes()), m.header.TimeMS)
	loader.IncludeKeys()
	for more := true; more; {
		var block []byte
		block, more = saver.Append(nil, 1)
		if _, err := loader.Add(block); err != nil {
			m.t.Fatal(err)
		}
	}
	m.history.Load(loader)
}

func (m *historyModel) act() {
	root, key := modelRoots[m.rng.IntN(2)], kv.Span{Key: fmt.Sprint(m.rng.IntN(3))}
	switch roll := m.rng.IntN(100); {
	case roll < 25:
		m.etcd(root, kv.Op{Kind: kv.Put, Span: key, Value: []byte{byte(roll)}})
	case roll < 40:
		m.etcd(root, kv.Op{Kind: kv.Delete, Span: key})
	case roll < 45:
		m.etcd(root, kv.Op{Kind: kv.Delete, Span: allKeys})
	case roll < 55: // a quiet period
		m.header.TimeMS += 2 * watch.RingAgeMS
	case roll < 63:
		m.restart()
	case roll < 66:
		m.step(func(b *Batch) { b.Raise(feature.Heads, feature.Progress, goldenCluster) })
	case roll < 67:
		if err := m.s.Refound(); err != nil {
			m.t.Fatal(err)
		}
		m.step(func(b *Batch) { b.Beat(1, false) })
	case roll < 69:
		path := []string{root, "/", "/app"}[m.rng.IntN(3)]
		batch := wire.MirrorBatch{Source: wire.Cluster{1}, Path: path, From: wire.Checkpoint{Next: "/"}}
		for _, action := range []wire.MirrorAction{wire.MirrorReset, wire.MirrorPromote, wire.MirrorForget} {
			m.native(wire.Request{Kind: wire.Mirror, Mirror: &wire.MirrorCommand{Action: action, Path: path, Batch: batch}})
			m.check()
		}
	default:
		m.etcd(root, kv.Op{Kind: kv.Grant, Lease: m.rng.Int64()})
	}
}

func (m *historyModel) view(root string) *kv.View {
	v := m.s.Keyspace(root, nil)
	v.History, v.Floor = m.history, max(v.Floor, m.history.Start(v.Keys))
	return &v
}

func readKeys(v *kv.View, revision znode.Zxid) (keys []string, ok bool) {
	result, err := v.Read(&kv.Op{Kind: kv.Range, Span: allKeys, Revision: int64(revision)})
	if err != nil {
		return nil, false
	}
	for _, n := range result.Nodes {
		keys = append(keys, describeVersion(n))
	}
	return keys, true
}

func watchKeys(v *kv.View, start znode.Zxid) (events []kv.Event, ok bool) {
	stream := &kv.Stream{Wake: func() {}}
	w, _ := new(kv.Index).Add(v, stream, allKeys, start)
	w.PreviousOfPuts, w.PreviousOfDeletes = true, true
	for !w.Current(v) {
		for _, b := range stream.Poll(v) {
			if b.Err != nil {
				return nil, false
			}
			events = append(events, b.Events...)
		}
	}
	return events, true
}

// check reads and watches at the current and recent headers.
func (m *historyModel) check() {
	for _, root := range modelRoots {
		v := m.view(root)
		keys, _ := readKeys(v, 0)
		m.headers = append(m.headers[max(len(m.headers)-20, 0):], seenHeader{root, v.Header(), keys, m.s.Level()})
	}
	for _, h := range m.headers {
		v := m.view(h.root)
		want := slices.DeleteFunc(slices.Clone(m.events[v.Keys]), func(e kv.Event) bool { return e.Revision < h.revision })
		expired := slices.ContainsFunc(want, func(e kv.Event) bool { return h.revision < e.Revision && e.Revision <= m.history.Floor() })
		keys, read := readKeys(v, h.revision)
		events, watched := watchKeys(v, h.revision)
		switch {
		case h.level >= feature.Progress && !expired && (!read || !watched):
			m.t.Fatalf("%+v is compacted: read %t, watched %t", h, read, watched)
		case read && !slices.Equal(keys, h.keys):
			m.t.Fatalf("%+v: read %q", h, keys)
		case watched && !slices.Equal(describeEvents(events), describeEvents(want)):
			m.t.Fatalf("%+v: got the events %q, want %q", h, describeEvents(events), describeEvents(want))
		}
	}
}

func newHistoryModel(t *testing.T, level Level, seed uint64) *historyModel {
	return &historyModel{
		replica: newReplicaAt(t, level), rng: rand.New(rand.NewPCG(seed, 0)), history: watch.NewRing(4000, watch.RingAgeMS),
		events: map[string][]kv.Event{}, counts: map[EffectKind]int{},
	}
}

// TestHeaderRevisionModel checks that a header's revision works until the next change to a key has
// left the history, and that no level delivers an incomplete event.
func TestHeaderRevisionModel(t *testing.T) {
	testkit.SkipSlow(t)
	counts, teamEvents := map[EffectKind]int{}, 0
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newHistoryModel(t, feature.Heads+Level(seed%2), seed)
			m.counts = counts
			if seed%4 >= 2 {
				m.history.RetainKeys()
			}
			m.native(wire.Request{Kind: wire.Import, Import: wire.ImportPart{ID: 1, Last: true}})
			for range 200 {
				m.check()
				m.act()
			}
			teamEvents += len(m.events[keyspace.At(modelRoots[1]).Keys])
		})
	}
	if min(teamEvents, counts[Raised], counts[Imported], counts[Refounded], counts[Demoted], counts[Promoted]) < 10 {
		t.Errorf("the model covers too little: %d events in a namespace, effects %v", teamEvents, counts)
	}
}

func TestHeaderRevisionSurvivesLargeDelete(t *testing.T) {
	const valueBytes = keyspace.HeadBytesMax / 4
	for _, keys := range []int{3, 4} { // below and above the limit
		m := newHistoryModel(t, feature.Progress, 0)
		for i := range keys {
			m.etcd(modelRoots[0], kv.Op{Kind: kv.Put, Span: kv.Span{Key: fmt.Sprint(i)}, Value: make([]byte, valueBytes)})
		}
		m.etcd(modelRoots[0], kv.Op{Kind: kv.Delete, Span: allKeys})
		m.check()
		m.restart()
		m.check()
	}
}
