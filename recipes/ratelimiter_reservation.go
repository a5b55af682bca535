package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// Processes race for tokens. That is cheap, but a distant process or a large request can lose every
// race, so one starving process at a time may ask the others to leave it some. This provides only
// fairness; the limit does not depend on it.

const reservationName = "reserved"

// A reservation is the data of a TTL node below the bucket, which its owner keeps renewing.
type reservation struct {
	Tokens int `json:"tokens"`

	// At first only processes with a backlog leave the tokens, so that occasional calls are not
	// affected. Strict means that this was not enough, and all must.
	Strict bool `json:"strict,omitempty"`

	czxid client.Zxid
}

// A reserver makes one process's reservations, and tracks those of the others.
type reserver struct {
	c    *client.Client
	path string // of the reservation

	waitingSince time.Time // when it first lacked the tokens that it needs now; zero if it has not
	waitedBefore bool      // it also had to wait for its previous tokens
	firstMade    time.Time // of the reservations during this wait

	own       *node     // its reservation, or nil
	nextWrite time.Time // when it may next make or renew one
	other     reservation
	yieldedTo client.Zxid // the czxid of the latest reservation for which it left tokens
}

func newReserver(c *client.Client, bucket string) reserver {
	return reserver{c: c, path: nodepath.Join(bucket, reservationName)}
}

// read looks for another process's reservation. One that it cannot read has no effect.
func (r *reserver) read(ctx context.Context, bucket content) {
	r.other = reservation{}
	if bucket.children == 0 || r.own != nil {
		return
	}
	n, err := r.c.Get(ctx, r.path, local)
	var found reservation
	if err == nil && json.Unmarshal(n.Data, &found) == nil && found.Tokens > 0 {
		found.czxid = n.Stat.Czxid
		r.other = found
	}
}

// toLeave returns the tokens that the process must leave in the bucket.
func (r *reserver) toLeave() int {
	hasBacklog := r.waitedBefore && !r.waitingSince.IsZero()
	if r.other.Strict || hasBacklog || r.yieldedTo == r.other.czxid {
		return r.other.Tokens
	}
	return 0
}

// took records that the process has taken tokens. If it left some for a reservation, it keeps
// yielding to that one, or its next call would take them.
func (r *reserver) took() {
	if r.toLeave() > 0 {
		r.yieldedTo = r.other.czxid
	}
	r.endWait()
	r.other = reservation{} // the next call looks again if the bucket has a child
}

// endWait records that the process has its tokens, or no longer waits for them.
func (r *reserver) endWait() {
	r.waitedBefore = !r.waitingSince.IsZero()
	r.waitingSince, r.firstMade = time.Time{}, time.Time{}
}

// wait records that the process lacks n tokens, and reserves them if it is starving or the call is
// urgent. Permissions or a quota may prevent that, which fails no call.
func (r *reserver) wait(ctx context.Context, n int, urgent bool, limit bucketState) {
	now := time.Now()
	if r.waitingSince.IsZero() {
		r.waitingSince = now
	}
	refill := limit.timeToEarn(float64(n))
	starving := urgent || now.Sub(r.waitingSince) >= refill+starvingAfter
	if !starving || now.Before(r.nextWrite) || r.other.Tokens > 0 {
		return
	}
	strict := !r.firstMade.IsZero() && now.Sub(r.firstMade) > refill+max(refill, starvingAfter)
	data, _ := json.Marshal(reservation{Tokens: n, Strict: strict}) // it cannot fail
	write := client.CreateOp(r.path, data, client.TTL(reservationTTL))
	if r.own != nil {
		write = client.SetOp(r.path, data, client.IfCzxid(r.own.czxid))
	}
	results, err := r.c.Multi(droppable(ctx), write)
	r.own = nil
	r.nextWrite = now.Add(reservationRenewal)
	switch {
	case err == nil:
		r.own = &node{path: r.path, czxid: results[0].Stat.Czxid}
		if r.firstMade.IsZero() {
			r.firstMade = now
		}
	case !isConflict(err):
		r.nextWrite = now.Add(bucketPauseMax)
	}
}

// releaseOps returns the operations that delete the process's reservation, if it has one.
func (r *reserver) releaseOps() []client.Op {
	if r.own == nil {
		return nil
	}
	return r.own.deleteOps()
}

// released records the result of releaseOps. A reservation that they did not delete expires, but
// delays the others until then, so a process that may not delete it makes no more.
func (r *reserver) released(err error) {
	r.own = nil
	if errors.Is(err, client.ErrNoAuth) {
		r.nextWrite = time.Now().Add(math.MaxInt64)
	}
}

// release deletes a reservation that no call needs any more.
func (r *reserver) release() {
	ctx, cancel := context.WithTimeout(context.Background(), reservationTTL)
	defer cancel()
	_, err := r.c.Multi(droppable(ctx), r.releaseOps()...)
	r.released(err)
}
