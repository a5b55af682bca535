package mirror

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

// modelSite is a cluster whose subtree is a count of writes.
type modelSite struct {
	site
	zxid   client.Zxid
	writes int
}

// switchModel runs [plan] on two abstract clusters. Steps apply in any order and after any delay, which
// covers commands that are killed, frozen, undone or run at the same time.
type switchModel struct {
	sites        [2]modelSite
	acknowledged int
	pending      []func()
	unguarded    step // it applies to any record; finished stands for none
}

func newSwitchModel(unguarded step) *switchModel {
	m := &switchModel{unguarded: unguarded}
	for i := range m.sites {
		m.sites[i].cluster[0], m.sites[i].zxid = byte(i+1), 1
	}
	m.sites[0].record = wire.MirrorState{Phase: wire.MirrorPromoted}
	m.sites[1].record = wire.MirrorState{Phase: wire.MirrorStandby, Source: m.sites[0].cluster, Settled: 1}
	return m
}

// send plans a step toward site i, and reports whether none is needed.
func (m *switchModel) send(i int) (done bool, _ error) {
	from, to := &m.sites[1-i], &m.sites[i]
	next, back, err := plan(&from.site, &to.site)
	if err != nil || next == finished {
		return err == nil, err
	}
	if back {
		from, to = to, from
	}
	// change queues f, which applies only if s still has the same record.
	change := func(s *modelSite, f func(*wire.MirrorState)) {
		seen := s.record
		m.pending = append(m.pending, func() {
			if s.record.Phase == seen.Phase && (s.record.Settled == seen.Settled || next == m.unguarded) {
				s.zxid++
				f(&s.record)
			}
		})
	}
	carry := func(from, to *modelSite) {
		start, zxid, writes := to.record.Checkpoint, from.zxid, from.writes
		change(to, func(r *wire.MirrorState) {
			if r.Checkpoint != start {
				return
			}
			if !start.Complete() {
				r.Settled = to.zxid
			}
			r.Checkpoint, to.writes = wire.Checkpoint{Zxid: zxid}, writes
		})
	}
	switch next {
	case freeze:
		change(from, func(r *wire.MirrorState) {
			r.Phase, r.Settled, r.Successor.Cluster = wire.MirrorFrozen, from.zxid, to.cluster
		})
	case thaw:
		change(from, func(r *wire.MirrorState) { r.Phase = wire.MirrorPromoted })
	case supersede:
		change(from, func(r *wire.MirrorState) { r.Phase = wire.MirrorSuperseded })
	case promote:
		change(to, func(r *wire.MirrorState) { r.Phase = wire.MirrorPromoted })
	case reverse:
		zxid := to.zxid
		change(from, func(r *wire.MirrorState) {
			*r = wire.MirrorState{Phase: wire.MirrorStandby, Source: to.cluster, Checkpoint: wire.Checkpoint{Zxid: zxid, Next: "/"}}
		})
	case drain:
		carry(from, to)
	case copyBack:
		carry(to, from)
	}
	return false, nil
}

func (m *switchModel) deliver(i int) {
	m.pending[i]()
	m.pending = append(m.pending[:i], m.pending[i+1:]...)
}

// write writes to the writable site, if there is one.
func (m *switchModel) write() error {
	if m.sites[0].is(wire.MirrorPromoted) && m.sites[1].is(wire.MirrorPromoted) {
		return errors.New("both sites are writable")
	}
	for i := range m.sites {
		if s := &m.sites[i]; s.is(wire.MirrorPromoted) {
			if s.writes != m.acknowledged {
				return errors.New("a write is lost")
			}
			m.acknowledged++
			s.writes++
			s.zxid++
		}
	}
	return nil
}

func (m *switchModel) run(r *rand.Rand) (err error) {
	toward := 1
	for n := 0; n < 500 && err == nil; n++ {
		if r.IntN(20) == 0 {
			toward = 1 - toward
		}
		switch last := len(m.pending) - 1; {
		case last < 0 || r.IntN(2) == 0:
			_, err = m.send(toward)
		case r.IntN(4) == 0:
			m.deliver(r.IntN(last + 1))
		default:
			m.deliver(last)
		}
		err = errors.Join(err, m.write())
	}
	// Whatever is left, one more command finishes.
	for steps := 0; steps < 20 && err == nil; steps++ {
		var done bool
		if done, err = m.send(toward); done {
			return m.write()
		} else if err == nil {
			m.deliver(len(m.pending) - 1)
		}
	}
	return errors.Join(err, errors.New("the switch-over does not finish"))
}

func TestSwitchModel(t *testing.T) {
	firstFailure := func(unguarded step) error {
		for seed := range uint64(300) {
			if err := newSwitchModel(unguarded).run(rand.New(rand.NewPCG(seed, 0))); err != nil {
				return err
			}
		}
		return nil
	}
	must(t, firstFailure(finished))
	for name, unguarded := range map[string]step{"freeze": freeze, "promote": promote, "reverse": reverse} {
		if firstFailure(unguarded) == nil {
			t.Errorf("the model does not need the guard of %s", name)
		}
	}
}
