package session

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// model runs a session through a random story: frames are late or lost, connections break, sessions time out, machines are suspended.
// It does what package client does, without goroutines.
type model struct {
	rng     *rand.Rand
	s       *Session
	service *service
	conn    *connection // nil: none
	dialing *connection // the hello was sent on it

	real      time.Duration // since the beginning
	suspended time.Duration // of it; the clocks of programs stand still then
	rate      float64       // of the client's clock
	begin     time.Time
	tick      time.Duration // when the next Tick is due; 0: never

	calls    map[*Call]uint64 // that have not ended, by number
	writes   uint64
	must     []uint64                     // writes that have succeeded
	mustNot  []uint64                     // writes that have had no effect
	ended    map[session.ID]time.Duration // when the client knew that a session had ended
	givenUp  map[uint64]abandonedWrite
	watchers []*watcher
	readers  map[*Call]*reader
}

// An abandonedWrite is a write whose caller has stopped waiting.
type abandonedWrite struct {
	Write    // without password and kind; zero if the caller was told that it has no effect
	mustSend bool
}

func newModel(seed uint64) *model {
	rng := rand.New(rand.NewPCG(seed, 1))
	m := &model{
		rng: rng, service: newService(rng), begin: time.Now(), calls: map[*Call]uint64{}, ended: map[session.ID]time.Duration{},
		readers: map[*Call]*reader{}, givenUp: map[uint64]abandonedWrite{},
		rate: 1 - rng.Float64()/session.ClockMarginDivisor,
	}
	renewal := RenewAlways
	if seed%4 == 0 {
		renewal = RenewNever
	}
	m.s = New(Config{Timeout: 4 * time.Second, Renewal: renewal}, m.now())
	return m
}

// now is what the client's clock shows.
func (m *model) now() time.Time {
	return m.begin.Add(time.Duration(float64(m.real-m.suspended) * m.rate))
}

// deliver does what the session asks for.
func (m *model) deliver() error {
	r := m.s.Ready()
	defer r.Clear()
	for _, e := range r.Events {
		w := e.Stream.User.(*watcher)
		w.events = append(w.events, e.Event)
	}
	for _, w := range r.Watches {
		w.User.(*reader).ended++
	}
	for _, cl := range r.Calls {
		if err := m.finish(cl); err != nil {
			return err
		}
	}
	if m.conn != nil && !m.s.Connected() {
		m.conn = nil
	}
	if m.conn != nil && r.Send != SendNothing {
		before := len(m.conn.toServer)
		m.service.post(&m.conn.toServer, m.real, m.s.TakeOutput(nil))
		if err := m.checkSent(m.conn.toServer[before:]); err != nil {
			return err
		}
	}
	if r.Tick > 0 {
		m.tick = m.real + r.Tick
	}
	return nil
}

// checkSent fails if frames include a write whose caller has given up.
func (m *model) checkSent(frames []frame) error {
	for _, f := range frames {
		var r wire.Request
		if err := wire.DecodeRequest(f.body, &r); err != nil {
			return err
		}
		if r.Kind != wire.Set {
			continue
		}
		n := binary.BigEndian.Uint64(r.Ops[0].Data)
		if w, abandoned := m.givenUp[n]; abandoned && !w.mustSend {
			return fmt.Errorf("write %d was sent after it was abandoned", n)
		}
	}
	return nil
}

// checkAbandoned fails unless each abandoned write's recorded outcome says whether it was applied,
// and the current session has applied those that it must send.
func (m *model) checkAbandoned() error {
	for n, w := range m.givenUp {
		_, applied := slices.BinarySearch(m.service.applied, n)
		code, recorded := m.service.codes[w.Write]
		if applied != (recorded && code == wire.CodeOK) {
			return fmt.Errorf("abandoned write %d: applied %t, but outcome %v, recorded %t", n, applied, code, recorded)
		}
		if w.mustSend && w.Seq != 0 && w.Session == m.s.ID() && !m.s.state.Final() && !applied {
			return fmt.Errorf("abandoned write %d had to be sent, and was not applied", n)
		}
	}
	return nil
}

// abandon stops waiting for cl.
func (m *model) abandon(cl *Call) {
	w, _ := m.s.WriteOf(cl)
	if !m.s.Abandon(cl, m.now()) {
		return
	}
	if !cl.Numbered() {
		w = Write{}
	}
	if cl.Kind.Write() && (w.Session != 0 || !cl.Numbered()) { // or else its session is not open yet
		m.givenUp[m.calls[cl]] = abandonedWrite{Write{Session: w.Session, Seq: w.Seq}, cl.MustSend}
	}
	delete(m.calls, cl)
}

// finish checks the end of a call.
func (m *model) finish(cl *Call) error {
	n, ok := m.calls[cl]
	delete(m.calls, cl)
	switch {
	case !ok:
		return errors.New("a call has ended twice, or after it was abandoned")
	case cl.Kind == wire.Get && cl.End == nil:
		m.readers[cl].read = cl.Zxid
	case !cl.Kind.Write():
	case cl.End == nil && cl.Code == wire.CodeOK:
		m.must = append(m.must, n)
	case cl.End == nil:
		return fmt.Errorf("write %d has ended with %v", n, cl.Code)
	case !cl.End.Unknown:
		m.mustNot = append(m.mustNot, n)
	case m.s.state.Final():
	case m.real-m.ended[cl.End.Write.Session] < outcomeWaitMax:
		return fmt.Errorf("write %d: the client has not waited for its outcome", n)
	}
	return nil
}

// step lets a little time pass, and then something happen.
func (m *model) step() error {
	passed := time.Duration(m.rng.Int64N(int64(10 * time.Millisecond)))
	if !m.service.calm && m.rng.IntN(100) == 0 {
		passed = time.Duration(m.rng.Int64N(int64(6 * time.Second)))
		if m.rng.IntN(2) == 0 && passed > 2*suspendMin { // shorter ones pass for corrections of the wall clock
			m.suspended += passed
			m.s.clock.wall = m.s.clock.wall.Add(-passed) // which has gained that much on the monotonic one
		}
	}
	m.real += passed
	m.service.run(m.real)
	if err := m.receive(); err != nil {
		return err
	}
	if m.tick > 0 && m.real >= m.tick {
		m.tick = 0
		if err := m.s.Tick(m.now()); err != nil {
			m.disconnect(err)
		}
		if err := m.deliver(); err != nil {
			return err
		}
	}
	if !m.service.calm {
		m.act()
	}
	if m.conn == nil && m.dialing == nil && !m.s.state.Final() {
		m.dialing = &connection{}
		m.service.conns = append(m.service.conns, m.dialing)
		m.service.post(&m.dialing.toServer, m.real, wire.AppendHello(nil, m.s.Hello(m.now())))
	}
	if err := m.deliver(); err != nil {
		return err
	}
	return m.checkValidity()
}

// act makes the user or the network do something.
func (m *model) act() {
	switch m.rng.IntN(20) {
	case 0, 1, 2, 3, 4, 5:
		m.writes++
		r := wire.Request{Kind: wire.Set, Ops: []znode.Op{{Kind: znode.OpSet, Path: "/a", Data: binary.BigEndian.AppendUint64(nil, m.writes)}}}
		m.submit(&r, m.writes)
	case 6, 7:
		m.submit(&wire.Request{Kind: wire.Sync}, 0)
	case 8:
		for cl := range m.calls {
			m.abandon(cl)
			return
		}
	case 9:
		m.disconnect(errors.New("cut"))
	case 10:
		m.dialing = nil // the client has not waited for the welcome
	case 11:
		m.service.change(m.real, 1+m.rng.IntN(3))
	case 12:
		if m.rng.IntN(10) == 0 {
			m.service.horizon = m.service.zxid
		}
	case 13, 14:
		m.read()
	case 15:
		if len(m.watchers) < 3 && !m.s.state.Final() {
			w := &watcher{stream: Stream{Path: "/a", Mode: wire.Persistent}}
			w.stream.User = w
			m.watchers = append(m.watchers, w)
			m.s.AddStream(&w.stream, m.now())
		}
	}
}

func (m *model) submit(r *wire.Request, n uint64) {
	if m.s.state.Final() {
		return
	}
	cl := &Call{Kind: r.Kind, Body: wire.AppendRequestBody(nil, r), MustSend: n%4 == 1}
	m.calls[cl] = n
	m.s.Submit(cl, m.now())
}

// disconnect ends the connection. What was sent may still arrive; what the server sends is lost.
func (m *model) disconnect(err error) {
	if m.conn == nil {
		return
	}
	if m.rng.IntN(2) == 0 {
		m.conn.toServer = nil
	}
	m.conn = nil
	m.s.Disconnected(err, m.now())
}

// receive gives the session the frames that have arrived.
func (m *model) receive() error {
	if c := m.dialing; c != nil && len(c.toClient) > 0 && c.toClient[0].at <= m.real {
		w, err := wire.DecodeWelcome(c.toClient[0].body)
		if err != nil {
			return err
		}
		c.toClient, m.dialing = c.toClient[1:], nil
		switch err := m.s.Welcome(&w, m.now()); {
		case err == nil:
			m.conn = c
		case errors.Is(err, wire.CodeSessionExpired):
			m.expired(func() { m.s.Expire(err) })
		}
		if err := m.deliver(); err != nil {
			return err
		}
	}
	for c := m.conn; c != nil && c == m.conn && len(c.toClient) > 0 && c.toClient[0].at <= m.real; {
		f, err := wire.DecodeServerFrame(c.toClient[0].body)
		if err != nil {
			return err
		}
		c.toClient = c.toClient[1:]
		m.expired(func() { err = m.s.Step(&f, m.now()) })
		if err != nil {
			m.disconnect(err)
		}
		if err := m.deliver(); err != nil {
			return err
		}
	}
	return nil
}

// expired notes the end of a session, if the step is one.
func (m *model) expired(step func()) {
	id, before := m.s.ID(), m.s.Renewals()
	if step(); m.s.Renewals() > before {
		m.ended[id] = m.real
	}
}

// checkValidity fails if the service has ended the session and the client still relies on it. It uses a copy, because asking reads the
// clock.
func (m *model) checkValidity() error {
	s := *m.s
	left, ok := s.ValidFor(m.now())
	if _, alive := m.service.table.Get(s.id); ok && left > 0 && !alive {
		return fmt.Errorf("the service has ended session %v, and the client believes in it for %v more", s.id, left)
	}
	return nil
}

// check compares what has happened with what the users have got.
func (m *model) check() error {
	applied := m.service.applied
	for i := range applied {
		if i > 0 && applied[i] <= applied[i-1] {
			return fmt.Errorf("write %d was applied after write %d", applied[i], applied[i-1])
		}
	}
	for _, n := range m.must {
		if _, ok := slices.BinarySearch(applied, n); !ok {
			return fmt.Errorf("write %d has succeeded, and was not applied", n)
		}
	}
	for _, n := range m.mustNot {
		if _, ok := slices.BinarySearch(applied, n); ok {
			return fmt.Errorf("write %d has failed without effect, and was applied", n)
		}
	}
	if len(m.calls) > 0 {
		return fmt.Errorf("%d calls have not ended", len(m.calls))
	}
	if err := cmp.Or(m.checkAbandoned(), m.checkReaders()); err != nil {
		return err
	}
	for i, w := range m.watchers {
		if err := m.checkEvents(w); err != nil {
			return fmt.Errorf("watch %d: %w", i, err)
		}
	}
	return nil
}

// story runs a model through a stormy time and then a calm one, in which everything must come to its end.
func story(seed uint64) error {
	m := newModel(seed)
	for range 300 {
		if err := m.step(); err != nil {
			return err
		}
	}
	m.service.calm = true
	if err := m.settle(); err != nil {
		return err
	}
	m.service.change(m.real, 1) // fires the one-shot watches that are left
	if err := m.settle(); err != nil {
		return err
	}
	return m.check()
}

// settle lets time pass until nothing is under way any more.
func (m *model) settle() error {
	for end := m.real + 40*time.Second; m.real < end; m.real += 90 * time.Millisecond {
		if err := m.step(); err != nil {
			return err
		}
		if m.conn != nil && len(m.calls)+len(m.s.queue.inFlight) == 0 && len(m.conn.toServer)+len(m.conn.toClient) == 0 {
			break
		}
	}
	return nil
}

// Whatever breaks, each write is applied once and in order; no client relies on its session longer than the service keeps it; and each
// watch gets every event once and in order, or a gap.
func TestRandomStories(t *testing.T) {
	stories := uint64(5_000)
	if testing.Short() {
		stories = 500
	}
	for seed := range stories {
		if err := story(seed); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}
