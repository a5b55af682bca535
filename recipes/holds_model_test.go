package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestHoldsMatchModel drives every way to get a hold against one rule: a bid is granted exactly
// when it fits beside the bids that arrived before it. After each random step it lets the clients
// come to rest, on virtual time, and compares their holds, fences and nodes with the model.
func TestHoldsMatchModel(t *testing.T) {
	seeds, stepsPerWay := uint64(4), 60
	if testing.Short() {
		seeds, stepsPerWay = 1, 15
	}
	for _, f := range families {
		for seed := range seeds {
			bubble.Run(t, fmt.Sprint(f.name, "/", seed), func(t *testing.T) {
				m := newHoldModel(t, f, seed)
				m.rareCases()
				for range stepsPerWay * (2 + len(f.distinctWays())) {
					m.step()
					m.check()
				}
				m.drain()
				if n := m.cluster.Server(0).Status().Watches; n > 0 {
					t.Errorf("%d watches are left behind", n)
				}
			})
		}
	}
}

// A bid is an attempt to get a hold, and then the hold itself.
type bid struct {
	way
	applicant
	cancel   context.CancelFunc
	returned chan struct{} // closed once result and err are set
	result   *holding
	err      error

	granted    bool // the model has accepted result
	wasBlocked bool // it did not fit at some point, so a try may fail
}

func (b *bid) String() string {
	return fmt.Sprintf("%v for %d units of %v in session %v", b.way, b.units, b.paths, b.c.Session().ID)
}

func (b *bid) hasReturned() bool {
	select {
	case <-b.returned:
		return true
	default:
		return false
	}
}

// excludes reports whether b and other cannot hold at the same time.
func (b *bid) excludes(other *bid) bool {
	shared := func(path string) bool { return slices.Contains(other.paths, path) }
	return b.units+other.units > capacity && slices.ContainsFunc(b.paths, shared)
}

type holdModel struct {
	family
	t        *testing.T
	random   *rand.Rand
	cluster  *servertest.Cluster
	operator *client.Client
	clients  []*client.Client

	callsBegun, callsEnded atomic.Int64

	bids   []*bid // holding or waiting, in order of arrival
	grants []*bid // all that were ever granted
}

const modelSessionTimeout = 4 * time.Second

var modelPaths = []string{"/a", "/b", "/c"}

func newHoldModel(t *testing.T, f family, seed uint64) *holdModel {
	m := &holdModel{family: f, t: t, random: rand.New(rand.NewPCG(seed, 0))}
	m.cluster = servertest.StartVirtual(t, 1)
	m.operator = m.cluster.Client(t)
	for range 4 {
		m.clients = append(m.clients, m.dial(client.Handover{}))
	}
	if f.prepare != nil {
		for _, path := range modelPaths {
			must(t, f.prepare(applicant{ctx: t.Context(), c: m.operator, paths: []string{path}}))
		}
	}
	return m
}

// fits is the model's rule.
func (m *holdModel) fits(b *bid) bool {
	for _, path := range b.paths {
		used, ahead := b.units, !m.unordered
		for _, other := range m.bids {
			if other == b {
				ahead = false
			} else if (ahead || other.granted) && slices.Contains(other.paths, path) {
				used += other.units
			}
		}
		if used > capacity {
			return false
		}
	}
	return true
}

// checkReturns waits for the clients to come to rest, and checks the calls that have returned.
func (m *holdModel) checkReturns() {
	m.settle()
	for _, b := range slices.Clone(m.bids) {
		b.wasBlocked = b.wasBlocked || !m.fits(b)
		switch {
		case b.granted || !b.hasReturned():
		case b.err == nil:
			m.checkGrant(b)
		case b.ctx.Err() != nil && errors.Is(b.err, context.Canceled):
			m.remove(b)
		case b.try && b.wasBlocked && isBusy(b.err):
			m.remove(b)
		default:
			m.t.Fatalf("%v failed: %v", b, b.err)
		}
	}
}

func isBusy(err error) bool {
	return errors.Is(err, recipes.ErrHeld) || errors.Is(err, recipes.ErrEmpty)
}

func (m *holdModel) checkGrant(b *bid) {
	if !m.fits(b) {
		m.t.Fatalf("%v was granted, but does not fit into %q", b, m.bids)
	}
	for _, earlier := range m.grants {
		if b.excludes(earlier) && b.result.fence <= earlier.result.fence {
			m.t.Fatalf("%v has fence %v after %v", b, b.result.fence, earlier.result.fence)
		}
	}
	b.granted = true
	m.grants = append(m.grants, b)
	b.cancel() // a hold outlives the context of its call
}

// check also verifies that no call waits without reason, and that no node is left behind.
func (m *holdModel) check() {
	m.checkReturns()
	nodes := map[*client.Client]int{}
	for _, b := range m.bids {
		if !b.granted && (b.try || b.ctx.Err() != nil || m.fits(b)) {
			m.t.Fatalf("%v still waits in %q", b, m.bids)
		}
		if b.granted && b.result.hold != nil {
			must(m.t, b.result.hold.Err())
		}
		if !m.sessionless {
			nodes[b.c] += len(b.paths)
		}
		if b.library != "" {
			nodes[b.c] += len(b.paths)
		}
	}
	for _, c := range m.clients {
		owned, err := c.Ephemerals(m.t.Context(), "/", client.AtLevel(client.Session))
		if err != nil || len(owned) != nodes[c] {
			m.t.Fatalf("session %v owns %v, want %d nodes for %q: %v", c.Session().ID, owned, nodes[c], m.bids, err)
		}
	}
}

// checkEnded verifies that a former holder knows why it lost its hold, and cannot write.
func (m *holdModel) checkEnded(b *bid, cause error) {
	h := b.result.hold
	if h == nil {
		return
	}
	if got := context.Cause(h.Context()); !errors.Is(got, cause) || !errors.Is(h.Err(), cause) {
		m.t.Fatalf("%v ended with %v and %v, want %v", b, got, h.Err(), cause)
	}
	if _, err := h.Commit(m.t.Context(), client.CheckOp("/")); err == nil {
		m.t.Fatalf("%v committed after %v", b, cause)
	}
}

// rareCases plays what a short random run may miss.
func (m *holdModel) rareCases() {
	c, rival := m.clients[0], m.clients[1]
	occupy := func(path string) {
		m.arrive(startBid(m.ways[0], applicant{ctx: m.t.Context(), c: rival, paths: []string{path}}))
		m.check()
	}
	for _, w := range m.distinctWays() {
		paths := modelPaths[:1]
		if w.multi {
			paths = modelPaths
		}
		for _, path := range paths {
			m.t.Logf("%v finds %s free, and is overtaken", w, path)
			s := newSuspension(m.t, firstWrite)
			b := startBid(w, applicant{ctx: s.ctx, c: c, paths: paths})
			m.settle()
			occupy(path)
			m.arrive(b)
			s.resume()
			m.drain()
		}
	}
	occupy(modelPaths[0])
	m.silence(rival)
	m.drain()
}

// drain ends all bids in their order of arrival.
func (m *holdModel) drain() {
	m.check()
	for len(m.bids) > 0 {
		m.end(m.bids[0])
		m.check()
	}
}

func (m *holdModel) step() {
	c := oneOf(m.random, m.clients)
	switch n := m.random.IntN(100); {
	case n < 1:
		m.silence(c)
	case n < 4:
		m.kill(c)
	case n < 10:
		m.handOver(c)
	case n < 15:
		m.t.Log("drop the next reply to", c.Session().ID)
		m.cluster.DropReply(c.Session().ID)
	case len(m.bids) > m.random.IntN(7):
		m.disturb(oneOf(m.random, m.bids))
	case n < 30:
		m.abandon(c)
	case n < 55:
		m.arrive(m.start(m.t.Context(), c))
	default:
		m.race(c)
	}
}

// start starts a random bid in c's session.
func (m *holdModel) start(ctx context.Context, c *client.Client) *bid {
	w := oneOf(m.random, m.ways)
	for w.sole && len(m.bidsOf(c)) > 0 {
		w = oneOf(m.random, m.ways)
	}
	// Most bids compete for /b, which is the first, middle or last path of a multi-lock.
	a := applicant{ctx: ctx, c: c, paths: []string{oneOf(m.random, []string{"/a", "/b", "/b", "/b", "/b", "/c"})}}
	if w.multi {
		a.paths = oneOf(m.random, [][]string{{"/b"}, {"/b", "/a"}, {"/b", "/c"}, {"/c", "/a", "/b"}})
	}
	if m.aliases && m.random.IntN(4) == 0 {
		a.library = recipes.Kazoo
	}
	b := startBid(w, a)
	b.wasBlocked = !m.fits(b)
	m.t.Log("start", b)
	return b
}

func startBid(w way, a applicant) *bid {
	b := &bid{way: w, applicant: a, returned: make(chan struct{})}
	b.ctx, b.cancel = context.WithCancel(a.ctx)
	b.wait = !w.try
	go func() {
		defer close(b.returned)
		b.result, b.err = w.get(b.applicant)
	}()
	return b
}

// abandon starts a bid and cancels it while one of its first requests is in flight.
func (m *holdModel) abandon(c *client.Client) {
	b := m.start(m.t.Context(), c)
	m.arrive(b)
	time.Sleep(time.Duration(m.random.IntN(5000)) * time.Microsecond)
	m.end(b)
}

// race starts a bid and suspends it before one of its requests, while something else happens.
func (m *holdModel) race(c *client.Client) {
	s := newSuspension(m.t, 1+m.random.IntN(5))
	b := m.start(s.ctx, c)
	m.settle()
	// A bid arrives with its first write, so until then a rival can overtake it.
	arrived := s.wrote.Load() || b.hasReturned()
	if arrived {
		m.arrive(b)
	}
	if arrived && m.unordered && !b.hasReturned() {
		s.resume() // it may own the resource without having said so
	}
	m.checkReturns()
	m.t.Logf("before its request %d:", s.at)
	switch rival := oneOf(m.random, m.clients); {
	case rival == c:
		m.t.Log("cancel it")
		b.cancel()
	case len(m.bids) > 0 && m.bids[0] != b && m.random.IntN(2) == 0:
		m.end(m.bids[0])
	default:
		m.arrive(m.start(m.t.Context(), rival))
	}
	m.checkReturns()
	if !arrived {
		m.arrive(b)
	}
	s.resume()
}

// disturb downgrades or ends a bid.
func (m *holdModel) disturb(b *bid) {
	if !b.granted {
		m.end(b)
		return
	}
	writer, _ := b.result.hold.(*recipes.WriteHold)
	switch {
	case writer != nil && b.units == capacity:
		m.t.Log("downgrade", b)
		must(m.t, writer.Downgrade(m.t.Context()))
		b.units = readerUnits
	case b.result.hold != nil && m.random.IntN(4) == 0:
		m.deleteNode(b)
	default:
		m.end(b)
	}
}

// end cancels a waiter or releases a hold.
func (m *holdModel) end(b *bid) {
	m.t.Log("end", b)
	if !b.granted {
		b.cancel()
		return
	}
	if h := b.result.hold; h != nil {
		must(m.t, errorOf(h.Commit(m.t.Context(), client.CheckOp("/"))))
	}
	must(m.t, b.result.release(m.t.Context()))
	m.remove(b)
	m.checkEnded(b, recipes.ErrReleased)
}

// deleteNode deletes a holder's node. The holder's late release must not harm its successor.
func (m *holdModel) deleteNode(b *bid) {
	m.t.Log("delete the node of", b)
	must(m.t, m.operator.Delete(m.t.Context(), b.result.path))
	m.remove(b)
	m.settle()
	if lease, ok := b.result.hold.(*recipes.LeaseHold); ok {
		m.arrive(startBid(b.way, applicant{ctx: m.t.Context(), c: m.operator, paths: b.paths})) // leases have no waiters
		m.settle()
		_ = lease.Renew(m.t.Context()) // detects the loss
	}
	m.checkEnded(b, recipes.ErrLost)
	must(m.t, b.result.release(m.t.Context()))
}

func (m *holdModel) kill(c *client.Client) {
	m.t.Log("kill", c.Session().ID)
	must(m.t, m.operator.KillSession(m.t.Context(), c.Session().ID))
	m.expired(c, client.ErrSessionExpired)
}

// silence cuts c off until its session expires. Its holds must end before others are granted.
func (m *holdModel) silence(c *client.Client) {
	id := c.Session().ID
	m.t.Log("silence", id)
	m.cluster.HoldSession(id)
	for _, b := range m.bidsOf(c) {
		if b.granted && b.result.hold != nil && !m.sessionless {
			done(m.t, "the end of the hold", b.result.hold.Context().Done())
			must(m.t, errorOf(m.operator.Get(m.t.Context(), b.result.path)))
		}
	}
	time.Sleep(modelSessionTimeout + time.Second)
	m.cluster.ReleaseSession(id)
	m.expired(c, client.ErrSuspect)
}

// expired removes the bids of c's previous session, whose holds must have ended with cause.
func (m *holdModel) expired(c *client.Client, cause error) {
	m.settle()
	if m.sessionless {
		return
	}
	for _, b := range m.bidsOf(c) {
		m.remove(b)
		done(m.t, b.String(), b.returned)
		if b.granted {
			m.checkEnded(b, cause)
		} else if !errors.Is(b.err, client.ErrSessionExpired) && !errors.Is(b.err, recipes.ErrLost) {
			m.t.Fatalf("%v returned %v after its session expired", b, b.err)
		}
	}
}

// handOver moves c's session to a new client, which resumes its holds.
func (m *holdModel) handOver(c *client.Client) {
	m.t.Log("hand over", c.Session().ID)
	for _, b := range m.bidsOf(c) {
		if !b.granted || len(b.paths) > 1 { // neither can be handed over
			m.end(b)
			m.check()
		}
	}
	token, err := c.Export(m.t.Context())
	must(m.t, err)
	heir := m.dial(token)
	m.clients[slices.Index(m.clients, c)] = heir
	for _, b := range m.bidsOf(c) {
		if !m.sessionless {
			m.checkEnded(b, client.ErrHandedOver)
			b.ctx, b.c = within(m.t), m.operator
			if _, err := b.resume(b.applicant, b.result); !errors.Is(err, recipes.ErrLost) {
				m.t.Fatalf("resuming %v, which is not its own: %v", b, err)
			}
		}
		b.ctx, b.c = within(m.t), heir
		resumed, err := b.resume(b.applicant, b.result)
		if err != nil || resumed.fence != b.result.fence {
			m.t.Fatalf("%v with fence %v was resumed as %+v: %v", b, b.result.fence, resumed, err)
		}
		b.result = resumed
	}
}

func (m *holdModel) arrive(b *bid) { m.bids = append(m.bids, b) }

func (m *holdModel) remove(b *bid) {
	m.bids = slices.DeleteFunc(m.bids, func(other *bid) bool { return other == b })
}

func (m *holdModel) bidsOf(c *client.Client) []*bid {
	return slices.DeleteFunc(slices.Clone(m.bids), func(b *bid) bool { return b.c != c })
}

func (m *holdModel) dial(handover client.Handover) *client.Client {
	return m.cluster.Client(m.t, renewing, func(config *client.Config) {
		config.Handover, config.SessionTimeout = handover, modelSessionTimeout
		config.Observe = func(ctx context.Context, kind, _ string) (client.Trace, func(client.CallEnd)) {
			suspendIfDue(ctx, kind)
			m.callsBegun.Add(1)
			return client.Trace{}, func(client.CallEnd) { m.callsEnded.Add(1) }
		}
	})
}

// settle advances virtual time until all clients are connected and have stopped making requests.
func (m *holdModel) settle() {
	offline := func(c *client.Client) bool {
		state, _ := c.State()
		return state != client.Connected
	}
	for began := time.Now(); time.Since(began) < patience; {
		ended, wasOffline := m.callsEnded.Load(), slices.ContainsFunc(m.clients, offline)
		time.Sleep(20 * time.Millisecond)
		if m.callsBegun.Load() == ended && !wasOffline && !slices.ContainsFunc(m.clients, offline) {
			return
		}
	}
	m.t.Fatal("the clients do not come to rest")
}

// A suspension blocks the requests that are made with ctx, from number at, until resume is called.
type suspension struct {
	ctx     context.Context
	at      int
	resume  func()
	resumed <-chan struct{}

	requests atomic.Int64
	wrote    atomic.Bool
}

// firstWrite is the value of suspension.at that lets only reads pass.
const firstWrite = math.MaxInt

type suspensionKey struct{}

func newSuspension(t *testing.T, at int) *suspension {
	suspended, resume := context.WithCancel(t.Context())
	s := &suspension{at: at, resume: resume, resumed: suspended.Done()}
	s.ctx = context.WithValue(t.Context(), suspensionKey{}, s)
	return s
}

// suspendable makes a client obey suspensions.
func suspendable(config *client.Config) {
	config.Observe = func(ctx context.Context, kind, _ string) (client.Trace, func(client.CallEnd)) {
		suspendIfDue(ctx, kind)
		return client.Trace{}, nil
	}
}

func suspendIfDue(ctx context.Context, kind string) {
	s, ok := ctx.Value(suspensionKey{}).(*suspension)
	if !ok {
		return
	}
	number, isWrite := s.requests.Add(1), kind == "multi" || kind == "create"
	if number >= int64(s.at) || s.at == firstWrite && isWrite {
		<-s.resumed
	}
	if isWrite {
		s.wrote.Store(true)
	}
}

func oneOf[T any](random *rand.Rand, choices []T) T { return choices[random.IntN(len(choices))] }
