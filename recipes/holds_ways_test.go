package recipes_test

import (
	"context"
	"errors"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// Every resource has the same capacity, of which a holder takes some units. That expresses
// exclusive locks, readers and semaphores alike.
const (
	capacity    = 12
	readerUnits = 1
)

// A way is one way to get a hold.
type way struct {
	calls string // the exported functions that get and resume use
	units int
	try   bool // fails with ErrHeld instead of waiting
	multi bool // accepts several paths
	sole  bool // finds the session's existing ticket, so the session must have none

	get    func(applicant) (*holding, error)
	resume func(applicant, *holding) (*holding, error) // after a handover
}

// A family is a set of ways that compete for the same resources.
type family struct {
	name        string
	ways        []way // the first is exclusive
	unordered   bool  // promises no order among waiters
	sessionless bool  // holds outlive their session, and do not watch their nodes
	aliases     bool  // supports CompatibleWith
	prepare     func(applicant) error
}

var families = []family{
	{name: "lock", aliases: true, ways: []way{
		{calls: "Lock.Acquire", units: capacity, multi: true, resume: resumeLock,
			get: func(a applicant) (*holding, error) { return holdingOf(a.lock().Acquire(a.ctx)) }},
		{calls: "Lock.TryAcquire", units: capacity, multi: true, try: true, resume: resumeLock,
			get: func(a applicant) (*holding, error) { return holdingOf(a.lock().TryAcquire(a.ctx)) }},
		{calls: "ReentrantLock.Acquire", units: capacity, resume: resumeLock,
			get: func(a applicant) (*holding, error) { return a.reenter(a.reentrant().Acquire) }},
		{calls: "ReentrantLock.TryAcquire", units: capacity, try: true, resume: resumeLock,
			get: func(a applicant) (*holding, error) { return a.reenter(a.reentrant().TryAcquire) }},
		{calls: "RWLock.Write", units: capacity, resume: resumeLock,
			get: func(a applicant) (*holding, error) { return holdingOf(a.rwLock().Write(a.ctx)) }},
		{calls: "RWLock.TryWrite", units: capacity, try: true, resume: resumeLock,
			get: func(a applicant) (*holding, error) { return holdingOf(a.rwLock().TryWrite(a.ctx)) }},
		{calls: "RWLock.Read", units: readerUnits, resume: resumeTicket,
			get: func(a applicant) (*holding, error) { return holdingOf(a.rwLock().Read(a.ctx)) }},
		{calls: "RWLock.TryRead", units: readerUnits, try: true, resume: resumeTicket,
			get: func(a applicant) (*holding, error) { return holdingOf(a.rwLock().TryRead(a.ctx)) }},
		{calls: "Lock.Join Lock.Resume", units: capacity, get: byTicket(joinLock, awaitLockResume), resume: resumeLock},
		{calls: "Lock.Join Ticket.Await", units: capacity, get: byTicket(joinLock, awaitTicket), resume: resumeTicket},
		{calls: "Lock.Join recipes.FindTicket", units: capacity, try: true, get: byTicket(joinLock, awaitFound), resume: resumeTicket},
		{calls: "RWLock.JoinRead", units: readerUnits, get: byTicket(joinReaders, awaitTicket), resume: resumeTicket},
		{calls: "RWLock.JoinRead", units: readerUnits, try: true, get: byTicket(joinReaders, awaitTicket), resume: resumeTicket},
		{calls: "Lock.Enter Ticket.Wait", units: capacity, sole: true, get: byTicket(enterLockQueue, waitOrWithdraw), resume: resumeListed},
		{calls: "Lock.Enter Ticket.Withdraw", units: capacity, sole: true, try: true, get: byTicket(enterLockQueue, waitOrWithdraw), resume: resumeLock},
	}},
	{name: "election", aliases: true, ways: []way{
		{calls: "Election.Campaign", units: capacity, resume: resumeElection,
			get: func(a applicant) (*holding, error) { return holdingOf(a.election().Campaign(a.ctx, nil)) }},
		{calls: "Election.Join Election.Resume", units: capacity, get: byTicket(joinElection, awaitElectionResume), resume: resumeElection},
		{calls: "Election.Join", units: capacity, try: true, get: byTicket(joinElection, awaitTicket), resume: resumeTicket},
		{calls: "Election.Enter recipes.Tickets", units: capacity, sole: true, get: byTicket(enterElection, waitOrWithdraw), resume: resumeListed},
		{calls: "Election.Enter", units: capacity, sole: true, try: true, get: byTicket(enterElection, waitOrWithdraw), resume: resumeElection},
	}},
	{name: "semaphore", ways: slices.Concat(semaphoreWays(capacity), semaphoreWays(5), semaphoreWays(4))},
	{name: "lease", unordered: true, sessionless: true, ways: []way{{
		calls: "Lease.TryAcquire Lease.Resume", units: capacity, try: true,
		get: func(a applicant) (*holding, error) { return holdingOf(a.lease().TryAcquire(a.ctx, nil, 24*time.Hour)) },
		resume: func(a applicant, old *holding) (*holding, error) {
			return holdingOf(a.lease().Resume(a.ctx, old.fence))
		},
	}}},
	// A queue with one item, which is never acknowledged, acts as a lock.
	{name: "claim", unordered: true, prepare: func(a applicant) error { return errorOf(a.queue().Put(a.ctx, nil)) }, ways: []way{
		{calls: "Queue.Take", units: capacity, resume: resumeClaim,
			get: func(a applicant) (*holding, error) { return holdingOf(a.queue().Take(a.ctx)) }},
		{calls: "Queue.TryTake", units: capacity, try: true, resume: resumeClaim,
			get: func(a applicant) (*holding, error) { return holdingOf(a.queue().TryTake(a.ctx)) }},
		{calls: "Queue.TakeFor Queue.Claimed", units: capacity, get: takeFor, resume: resumeClaim},
		// TakeFor and Claimed are ExchangeFor and AllClaimed for one item.
		{calls: "Queue.TakeFor Queue.ExchangeFor Queue.AllClaimed", units: capacity, try: true, get: takeFor, resume: resumeClaim},
	}},
}

func semaphoreWays(n int) []way {
	join := func(a applicant) (recipes.Ticket, error) { return a.semaphore().Join(a.ctx, n, a.commit) }
	return []way{
		{calls: "Semaphore.Acquire", units: n, resume: resumeTicket,
			get: func(a applicant) (*holding, error) { return holdingOf(a.semaphore().Acquire(a.ctx, n)) }},
		{calls: "Semaphore.TryAcquire", units: n, try: true, resume: resumeListed,
			get: func(a applicant) (*holding, error) { return holdingOf(a.semaphore().TryAcquire(a.ctx, n)) }},
		{calls: "Semaphore.Join", units: n, get: byTicket(join, awaitTicket), resume: resumeTicket},
		{calls: "Semaphore.Join", units: n, try: true, get: byTicket(join, awaitTicket), resume: resumeTicket},
	}
}

func (w way) String() string {
	if w.try {
		return w.calls + " without waiting"
	}
	return w.calls
}

// Once and Partitioner are absent because they pass on the result of Lock.Acquire.
func TestFamiliesCoverEveryWayToGetAHold(t *testing.T) {
	var covered []string
	for _, f := range families {
		for _, w := range f.ways {
			covered = append(covered, strings.Fields(w.calls)...)
		}
	}
	holdType := regexp.MustCompile(`(Hold|Leadership|Delivery|Ticket|Item)$`)
	for call, f := range blockingFunctions(t, "recipes") {
		if f.Results == nil || slices.Contains(covered, call) {
			continue
		}
		if result := types.ExprString(f.Results.List[0].Type); holdType.MatchString(result) {
			t.Errorf("%s returns %s but is missing from families", call, result)
		}
	}
}

// An applicant contains the arguments of one attempt to get a hold.
type applicant struct {
	ctx     context.Context
	c       *client.Client
	paths   []string
	library recipes.Library
	wait    bool
}

func (a applicant) options() []recipes.LockOption {
	// The label resembles the mark of a downgraded writer, but must not admit readers.
	return []recipes.LockOption{recipes.CompatibleWith(a.library), recipes.WithLabel([]byte("shared\n"))}
}

func (a applicant) lock() *recipes.Lock   { return recipes.NewMultiLock(a.c, a.paths, a.options()...) }
func (a applicant) lease() *recipes.Lease { return recipes.NewLease(a.c, a.paths[0]) }
func (a applicant) queue() *recipes.Queue { return recipes.NewQueue(a.c, a.paths[0]) }

func (a applicant) rwLock() *recipes.RWLock {
	return recipes.NewRWLock(a.c, a.paths[0], a.options()...)
}

func (a applicant) reentrant() *recipes.ReentrantLock {
	return recipes.NewReentrantLock(a.c, a.paths[0], a.options()...)
}

func (a applicant) election() *recipes.Election {
	return recipes.NewElection(a.c, a.paths[0]).CompatibleWith(a.library)
}

func (a applicant) semaphore() *recipes.Semaphore {
	return recipes.NewSemaphore(a.c, a.paths[0], capacity)
}

// commit ignores cancellation, because the owner of a CommitFunc must know what it has created.
func (a applicant) commit(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
	return a.c.Multi(context.WithoutCancel(ctx), ops...)
}

// A holding is the result of any way.
type holding struct {
	path    string
	fence   client.Zxid
	release func(context.Context) error
	hold    anyHold // nil for a ticket or an item
}

type anyHold interface {
	Context() context.Context
	Err() error
	Path() string
	Fence() client.Zxid
	Commit(context.Context, ...client.Op) ([]client.Result, error)
	Release(context.Context) error
}

func holdingOf(h anyHold, err error) (*holding, error) {
	if err != nil {
		return nil, err
	}
	return &holding{path: h.Path(), fence: h.Fence(), release: h.Release, hold: h}, nil
}

func (a applicant) ticketHolding(t recipes.Ticket, err error) (*holding, error) {
	if err != nil {
		return nil, err
	}
	release := func(ctx context.Context) error { return t.Release(ctx, a.commit) }
	return &holding{path: t.Path(), fence: t.Fence(), release: release}, nil
}

func (a applicant) itemHolding(item recipes.Item, err error) (*holding, error) {
	if err != nil {
		return nil, err
	}
	release := func(ctx context.Context) error { return a.c.Delete(ctx, item.Claim, client.IfCzxid(item.Fence)) }
	return &holding{path: item.Claim, fence: item.Fence, release: release}, nil
}

// reenter acquires a lock twice and releases it once, so it must still be held.
func (a applicant) reenter(acquire func(context.Context) (*recipes.ReentrantHold, error)) (*holding, error) {
	outer, err := acquire(a.ctx)
	if err != nil {
		return nil, err
	}
	inner, err := acquire(outer.Context())
	return holdingOf(inner, errors.Join(err, outer.Release(context.Background())))
}

func takeFor(a applicant) (*holding, error) {
	return a.itemHolding(a.queue().TakeFor(a.ctx, a.wait, a.commit))
}

// byTicket combines a way to join a queue with a way to wait in it. A failed wait leaves the ticket
// in place, so the result releases it.
func byTicket(
	join func(applicant) (recipes.Ticket, error), await func(applicant, recipes.Ticket) (*holding, error),
) func(applicant) (*holding, error) {
	return func(a applicant) (*holding, error) {
		t, err := join(a)
		if err != nil {
			return nil, err
		}
		h, err := await(a, t)
		if err == nil {
			return h, nil
		}
		if released := t.Release(context.Background(), a.commit); !errors.Is(released, recipes.ErrLost) {
			err = errors.Join(err, released)
		}
		return nil, err
	}
}

func joinLock(a applicant) (recipes.Ticket, error)    { return a.lock().Join(a.ctx, a.commit) }
func joinReaders(a applicant) (recipes.Ticket, error) { return a.rwLock().JoinRead(a.ctx, a.commit) }

func joinElection(a applicant) (recipes.Ticket, error) {
	return a.election().Join(a.ctx, nil, a.commit)
}

func enterLockQueue(a applicant) (recipes.Ticket, error) {
	return a.lock().Enter(a.ctx, a.wait, a.commit)
}

func enterElection(a applicant) (recipes.Ticket, error) {
	return a.election().Enter(a.ctx, nil, a.wait, a.commit)
}

func awaitTicket(a applicant, t recipes.Ticket) (*holding, error) {
	return a.ticketHolding(t.Await(a.ctx, a.wait, a.commit))
}

func awaitFound(a applicant, t recipes.Ticket) (*holding, error) {
	return resumeTicket(a, &holding{path: t.Path(), fence: t.Fence()})
}

func awaitLockResume(a applicant, t recipes.Ticket) (*holding, error) {
	return holdingOf(a.lock().Resume(a.ctx, t.Path()))
}

func awaitElectionResume(a applicant, t recipes.Ticket) (*holding, error) {
	return holdingOf(a.election().Resume(a.ctx, t.Path()))
}

func waitOrWithdraw(a applicant, t recipes.Ticket) (*holding, error) {
	if a.wait {
		return a.ticketHolding(t, t.Wait(a.ctx))
	}
	held, err := t.Withdraw(a.ctx)
	if err == nil && !held {
		err = recipes.ErrHeld
	}
	return a.ticketHolding(t, err)
}

func resumeLock(a applicant, old *holding) (*holding, error) {
	return holdingOf(a.lock().Resume(a.ctx, old.path))
}

func resumeElection(a applicant, old *holding) (*holding, error) {
	return holdingOf(a.election().Resume(a.ctx, old.path))
}

func resumeClaim(a applicant, old *holding) (*holding, error) {
	return a.itemHolding(a.queue().Claimed(a.ctx, old.fence))
}

func resumeTicket(a applicant, old *holding) (*holding, error) {
	t, err := recipes.FindTicket(a.ctx, a.c, a.paths[0], old.path, old.fence)
	if err != nil {
		return nil, err
	}
	return awaitTicket(a, t)
}

func resumeListed(a applicant, old *holding) (*holding, error) {
	tickets, err := recipes.Tickets(a.ctx, a.c, a.paths[0])
	if err != nil {
		return nil, err
	}
	for _, t := range tickets {
		if t.Fence() == old.fence {
			return awaitTicket(a, t)
		}
	}
	return nil, recipes.ErrLost
}
