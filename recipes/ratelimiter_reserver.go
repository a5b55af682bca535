package recipes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
)

// A process rereads the bucket while it holds a reservation, because the limit may have changed.
const (
	rereadTimeout     = time.Second           // during a long wait
	recheckTimeoutMin = 20 * time.Millisecond // right before a delivery, which the read delays
)

// A reserver takes tokens from a bucket that the cluster refills. It holds one reservation at a
// time, so that processes take turns.
type reserver struct {
	node       atomicNode
	new        tokenbucket.Bucket
	checkLimit func(rate float64, burst int64)

	view   bucketView
	held   reservation
	used   usedTokens
	scarce bool // the latest write did not grant all of its requests
	stale  bool // the reservation may have been rescheduled since the view was read

	// provisional is set if the bucket follows its callers' limits. The node's kind does not show
	// this, because an ACL makes the node persistent.
	provisional bool
}

// usedTokens describes the latest delivery.
type usedTokens struct {
	czxid client.Zxid // identifies the bucket
	end   int64       // one past the last delivered token
	rate  float64     // the rate by which it was scheduled
}

func newReserver(node atomicNode, full tokenbucket.Bucket, checkLimit func(float64, int64)) reserver {
	v := reserver{node: node, new: full, checkLimit: checkLimit}
	v.forget()
	return v
}

// forget drops the reservation and resets the view to a new, full bucket. The next request is then
// sent to the cluster rather than decided from the old view.
func (v *reserver) forget() {
	v.view = bucketView{Bucket: v.new}
	v.held = reservation{}
	v.provisional = false
}

// takeTokens finishes the requests that can be decided now, and returns how long to sleep before
// the next call. It does not reject a request on an outdated view of the bucket alone.
func (v *reserver) takeTokens(batch []*tokenRequest) (time.Duration, error) {
	ctx := detach(batch[0].ctx) // one caller's cancellation must not abort the whole batch
	for _, r := range batch {
		if r.ctx.Err() != nil {
			r.finish(contextError(r.ctx))
		}
	}
	if state, _ := v.node.c.State(); state.Final() {
		v.forget() // the next write fails with the client's error
	}
	if v.held.tokens > 0 {
		return v.useReservation(ctx, batch)
	}
	if !v.view.isRecent() {
		return v.reserve(ctx, batch, pendingOf(batch))
	}
	viable, hopeless := v.triage(batch, v.view.highestLevel())
	if v.readsFirst(viable, hopeless) {
		if err := v.read(ctx); err != nil || !v.view.isRecent() {
			return 0, err
		}
		viable = v.reject(batch, v.view.highestLevel())
	}
	if len(viable) > 0 {
		if pause := v.view.pauseBefore(viable[0]); pause > 0 {
			return pause, nil
		}
	}
	return v.reserve(ctx, batch, viable)
}

// readsFirst reports whether the bucket must be read before acting on the result of triage.
func (v *reserver) readsFirst(viable, hopeless []*tokenRequest) bool {
	if len(viable) == 0 {
		return len(hopeless) > 0
	}
	if pause := v.view.pauseBefore(viable[0]); pause > 0 {
		// If others have taken the accumulated tokens, a long deferral would be in vain.
		return len(hopeless) > 0 || pause > v.view.latency
	}
	mayBeDenied := !viable[0].waits || v.view.debtBefore(viable[0], v.view.Level) > horizonMin
	return mayBeDenied && v.scarce // a likely denial is not worth a write
}

func pendingOf(batch []*tokenRequest) []*tokenRequest {
	return slices.DeleteFunc(slices.Clone(batch), func(r *tokenRequest) bool { return !r.pending() })
}

// useReservation is takeTokens while a reservation is held.
func (v *reserver) useReservation(ctx context.Context, batch []*tokenRequest) (time.Duration, error) {
	offline, _ := isOffline(v.node.c)
	switch {
	case offline:
	case time.Until(v.held.due) > 2*rereadTimeout:
		ctx, cancel := context.WithTimeout(ctx, rereadTimeout)
		defer cancel()
		if err := v.read(ctx); err != nil && ctx.Err() == nil {
			return 0, err
		}
		if v.untilRaise() <= 0 {
			v.raiseRate(ctx)
		}
	case v.stale, v.held.timeUntil(1) <= 0 && time.Now().After(v.held.recheckAt):
		v.recheckLimit(ctx, batch)
	}
	pause := v.deliver(batch)
	if pause == 0 {
		v.refund()
		return 0, nil
	}
	waiting := pendingOf(batch)
	if viable := v.reject(waiting, v.view.highestLevel()); len(viable) < len(waiting) {
		return 0, nil // pause may have been computed for a rejected request
	}
	return pause, nil
}

// untilRaise returns how long it takes until the bucket would adopt this process's higher rate.
func (v *reserver) untilRaise() time.Duration {
	if !v.provisional || v.view.Rate >= v.new.Rate {
		return forever
	}
	inUse := time.Duration(v.view.RateInUseMS()) * time.Millisecond
	return time.Until(v.view.refilled().Add(inUse + v.view.latency))
}

// raiseRate sends this process's limit without reserving tokens. Otherwise the higher rate would
// apply only after the reservation is due at the lower one. A failure is retried at the next reread.
func (v *reserver) raiseRate(ctx context.Context) {
	request := tokenbucket.WithLimit(tokenbucket.Reserve(), v.new.Rate, v.new.Burst)
	if _, err := v.write(ctx, true, plumbing.ReserveOp(v.node.path, request, client.IfCzxid(v.held.czxid))); err == nil {
		v.schedule()
	}
}

// deliver is [reservation.deliver] for the held reservation.
func (v *reserver) deliver(batch []*tokenRequest) time.Duration {
	before := v.held.tokens
	pause := v.held.deliver(batch)
	if v.held.tokens < before {
		v.used = usedTokens{czxid: v.held.czxid, end: v.held.end - int64(v.held.tokens), rate: v.held.rate}
	}
	return pause
}

// reportEarlyTokens asks the cluster to forgive the tokens that were delivered after the rate was
// lowered, but before this process knew.
func (v *reserver) reportEarlyTokens() {
	used := v.used
	if used.rate <= v.view.Rate {
		return
	}
	v.used = usedTokens{}
	if v.view.MissingBefore(used.end) <= 0 {
		return
	}
	op := plumbing.ReserveOp(v.node.path, tokenbucket.Forgive(used.end), client.IfCzxid(used.czxid))
	if _, err := v.write(detach(context.Background()), false, op); err == nil {
		v.schedule()
	}
}

// recheckLimit rereads the bucket right before a delivery. If the rate was lowered, the bucket counts
// the reserved tokens at the new rate, so delivering them on the old schedule would exceed the limit
// now and stall every caller later.
//
// The timeout is short, because processes that all wait for a stalled server would then deliver
// their tokens at once. Without a prompt result, the reservation stands.
func (v *reserver) recheckLimit(ctx context.Context, batch []*tokenRequest) {
	timeout := max(recheckTimeoutMin, 2*v.view.latency)
	if slices.ContainsFunc(batch, func(r *tokenRequest) bool { return r.pending() && r.waits && r.timeLeft() <= 2*timeout }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	v.held.recheckAt = v.held.due.Add(rereadTimeout) // a silent server delays only one delivery
	if v.read(ctx) == nil {
		v.held.recheckAt = time.Now().Add(v.view.recheckInterval())
	}
}

// triage splits the pending requests in batch. A request is viable if the current reservation, plus
// a bucket that holds level tokens, could serve it in time. The other requests are hopeless; triage
// sets their err but does not finish them.
func (v *reserver) triage(batch []*tokenRequest, level float64) (viable, hopeless []*tokenRequest) {
	ahead := 0
	for _, r := range pendingOf(batch) {
		wait := refillTime(v.view.missingAt(level, r)+float64(ahead-v.held.tokens), v.view.Rate)
		if ahead+r.n <= v.held.tokens {
			wait = v.held.timeUntil(ahead + r.n)
		}
		switch {
		case int64(r.n) > v.view.Burst:
			r.err = exceedsBurst(r.n, v.view.Burst)
		case !r.waits && (wait > 0 || v.held.tokens > 0 && time.Now().Before(v.held.due)), wait > r.timeLeft():
			r.err = shortageError(wait)
		default:
			ahead += r.n
			viable = append(viable, r)
			continue
		}
		hopeless = append(hopeless, r)
	}
	return viable, hopeless
}

// reject fails the requests that triage finds hopeless, and returns the others.
func (v *reserver) reject(batch []*tokenRequest, level float64) []*tokenRequest {
	viable, hopeless := v.triage(batch, level)
	for _, r := range hopeless {
		r.finish(r.err)
	}
	return viable
}

// reserve asks the cluster to reserve tokens for viable, a subset of batch. It then delivers the
// tokens that are already due, rejects the requests that cannot be served in time, and returns the
// time until the next delivery.
func (v *reserver) reserve(ctx context.Context, batch, viable []*tokenRequest) (time.Duration, error) {
	result, err := v.sendCalls(ctx, viable)
	if errors.Is(err, client.ErrNoNode) {
		v.forget()
		viable = v.reject(batch, v.view.Level)
		result, err = v.createAndSendCalls(ctx, viable)
	}
	if err != nil || len(viable) == 0 {
		return 0, err
	}
	if !v.view.Reserves() {
		return 0, client.ErrMismatch
	}
	v.stale = false
	v.scarce = int(result.Count) < len(viable)
	v.held = reservation{sent: v.view.sent, czxid: result.Stat.Czxid, end: v.view.End()}
	v.held.recheckAt = time.Now().Add(v.view.recheckInterval())
	v.schedule()
	for _, r := range batch {
		r.reserved = false
	}
	for _, r := range viable[:result.Count] {
		r.reserved = true
		v.held.tokens += r.n
	}
	v.reportEarlyTokens()
	pause := v.deliver(viable)
	v.reject(batch, v.view.Level)
	return pause, nil
}

// sendCalls sends a reservation for requests, if there are any. It writes only to a node that
// [readBucket] has accepted, or that this process has created.
func (v *reserver) sendCalls(ctx context.Context, requests []*tokenRequest) (client.Result, error) {
	if len(requests) == 0 {
		return client.Result{}, nil
	}
	czxid := v.view.czxid
	if czxid == 0 {
		now, err := readBucket(ctx, v.node, local, false)
		if err != nil || now.czxid == 0 {
			return client.Result{}, cmp.Or(err, client.ErrNoNode)
		}
		czxid = now.czxid
	}
	return v.write(ctx, true, v.reserveOp(requests, client.IfCzxid(czxid)))
}

// createAndSendCalls is like sendCalls for a bucket that does not exist.
func (v *reserver) createAndSendCalls(ctx context.Context, requests []*tokenRequest) (client.Result, error) {
	if len(requests) == 0 {
		return client.Result{}, nil
	}
	create := client.CreateOp(v.node.path, v.new.Encode(), client.Parents(), client.Provisional())
	result, err := v.write(ctx, true, create, v.reserveOp(requests))
	if errors.Is(err, client.ErrNodeExists) {
		return v.sendCalls(ctx, requests)
	}
	return result, err
}

func (v *reserver) reserveOp(requests []*tokenRequest, guards ...client.WriteOption) client.Op {
	request := tokenbucket.WithLimit(tokenbucket.Reserve(v.view.callsFor(requests)...), v.new.Rate, v.new.Burst)
	return plumbing.ReserveOp(v.node.path, request, guards...)
}

// timeToServe estimates how long it takes until requests have their tokens.
func (v *reserver) timeToServe(requests []*tokenRequest) time.Duration {
	missing := -float64(v.held.tokens) - v.view.highestLevel()
	for _, r := range requests {
		missing += float64(r.n)
	}
	return refillTime(missing, v.view.Rate)
}

// schedule computes from the view when the reservation is due.
func (v *reserver) schedule() {
	wait := refillTime(v.view.MissingBefore(v.held.end), v.view.Rate)
	v.held.rate, v.held.burst, v.held.limit = v.view.Rate, v.view.Burst, v.view.Limit
	v.held.earliest = v.view.refilled().Add(wait)
	v.held.due = v.held.earliest.Add(v.view.latency)
}

// refund returns the rest of the reservation to the bucket. If that fails, the tokens go unused.
func (v *reserver) refund() {
	if v.held.tokens > 0 {
		request := tokenbucket.Refund(tokenbucket.Span{From: v.held.end - int64(v.held.tokens), To: v.held.end})
		_, _ = v.write(detach(context.Background()), false, plumbing.ReserveOp(v.node.path, request, client.IfCzxid(v.held.czxid)))
		v.held = reservation{}
	}
}

// write applies ops, the last of which is a ReserveOp, and updates the view from its result.
// withLimit says whether that request carries this process's limit.
func (v *reserver) write(ctx context.Context, withLimit bool, ops ...client.Op) (client.Result, error) {
	sent := time.Now()
	results, err := v.node.c.Multi(ctx, ops...)
	if err != nil {
		return client.Result{}, err
	}
	result := results[len(ops)-1]
	b, valid := tokenbucket.Parse(result.Data)
	if !valid {
		return client.Result{}, ErrInvalid
	}
	v.view = bucketView{czxid: result.Stat.Czxid, sent: sent, sentMS: b.RefilledMS, latency: time.Since(sent)}
	if withLimit {
		v.provisional = b.RateInUseMS() > 0 && b.Burst == v.new.Burst
	}
	v.setBucket(b)
	return result, nil
}

// setBucket updates the view from the stored bucket b.
func (v *reserver) setBucket(b tokenbucket.Bucket) {
	if b.DrawsMS <= 1 { // SetLimit has stored a limit
		v.provisional = false
	}
	if v.provisional {
		b.Burst = v.new.Burst // b has the burst of whichever process reserved last
	} else {
		v.checkLimit(b.Rate, b.Burst)
	}
	v.view.Bucket = b
}

// read updates the view and the reservation, or forgets them if the bucket was replaced.
func (v *reserver) read(ctx context.Context) error {
	now, err := v.node.read(ctx)
	if err != nil {
		return err
	}
	b, _ := tokenbucket.Parse(now.data)
	if now.czxid != v.view.czxid || b.Cluster != v.view.Cluster {
		v.forget()
		return nil
	}
	v.setBucket(b)
	v.stale = false
	if v.held.tokens > 0 && (b.Rate != v.held.rate || b.Limit != v.held.limit) {
		v.schedule()
	}
	v.reportEarlyTokens()
	return nil
}
