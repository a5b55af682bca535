package gateway

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/patience"
	"github.com/coxswain-io/coxswain/recipes"
)

// sequenceParam is a parameter rather than a header, so that an earlier release rejects it.
var sequenceParam = param{"sequence", "numbers the requests that reuse one " + keyHeader + ", from 1; only the latest can be retried", integerSchema}

// errCompleted rejects a duplicate whose first attempt changed nothing.
var errCompleted = errors.New("an earlier request with this " + keyHeader + " finished without changing anything; use a new key")

// withSequence adds the request's sequence number, if any, to ctx.
func (r *request) withSequence(ctx context.Context) (context.Context, error) {
	switch n, given, err := r.number(sequenceParam.name); {
	case err != nil || !given:
		return ctx, err
	case n == 0 || r.Header.Get(keyHeader) == "":
		return nil, badRequest("sequence must be positive, and requires the header %s", keyHeader)
	default:
		return client.WithKeySequence(ctx, n), nil
	}
}

// nextKey returns the idempotency key for the request's next write, or "" if it has none.
//
// A request may need several writes: PUT tries a set and then a create. The cluster records the
// result of each under its own key, failures included, so every retry takes the same path.
func (r *request) nextKey() string {
	key := r.Header.Get(keyHeader)
	r.writes++
	if key == "" || r.writes == 1 {
		return key
	}
	// A header cannot contain a newline, so this cannot collide with another request's key.
	return fmt.Sprintf("%x\n%d", sha256.Sum256([]byte(key)), r.writes)
}

// writeContext returns the context for the request's next write, which must not depend on a read.
// The gateway's session outlives the request, and must not resend the write after it (rule C-4).
func (r *request) writeContext() context.Context {
	ctx := patience.Revocable(r.ctx)
	if key := r.nextKey(); key != "" {
		return client.WithIdempotencyKey(ctx, key)
	}
	return ctx
}

// once runs a recipe's read-modify-write operation under the request's hold and idempotency key. If
// an earlier request with that key applied it, once reports replayed and sets r.zxid to that write.
func (r *request) once(operation func(commit recipes.CommitFunc) error) (replayed bool, err error) {
	var wrote bool
	var result error
	run := func(keyed context.Context) error {
		result = operation(func(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
			if len(ops) > 0 {
				ctx = keyed
			} else if r.hold == (hold{}) {
				return nil, nil
			}
			done, err := r.transact(ctx, nil, ops, nil)
			wrote = err == nil && len(ops) > 0
			return done.Results, err
		})
		return result
	}
	key := r.nextKey()
	if key == "" {
		return false, run(r.ctx)
	}
	fingerprint := r.fingerprint()
	earlier, err := r.client.Once(r.ctx, key, fingerprint, run)
	if earlier == 0 && !wrote && r.conclusive(err) && r.conclusive(result) {
		earlier, err = r.seal(key, fingerprint, result)
	}
	r.zxid = cmp.Or(earlier, r.zxid)
	return earlier != 0, err
}

// fingerprint returns a hash of everything that determines the request's effect.
func (r *request) fingerprint() []byte {
	query := r.query
	// Released servers include the wait, and may have recorded the first attempt of other requests.
	if r.query.Has(ticketParam.name) || r.route.waitMayVary {
		query = maps.Clone(query)
		query.Del(waitParam.name)
	}
	h := sha256.New()
	fmt.Fprintf(h, "%s %q %q %v %v %v %q\n", r.Method, r.URL.Path, query.Encode(),
		r.caller.session.Session(), r.hold, r.match, r.Header.Get(ifNoneMatch))
	h.Write(r.body.data)
	return h.Sum(nil)
}

// conclusive reports whether err is success, or a failure that the client is not expected to retry.
func (r *request) conclusive(err error) bool {
	if err == nil || errors.Is(err, recipes.ErrHeld) || errors.Is(err, recipes.ErrLost) || errors.Is(err, recipes.ErrEmpty) {
		return true
	}
	p := r.problem(err)
	return p.Status < http.StatusInternalServerError && !p.transient() && p.Outcome == ""
}

// seal uses up key for an operation that finished with result and changed nothing. Otherwise a
// delayed duplicate could still apply, and for example acquire a lock after a 409. If a duplicate
// was applied first, seal returns its zxid.
func (r *request) seal(key string, fingerprint []byte, result error) (earlier client.Zxid, err error) {
	// This condition needs no permission at the top of the tree, but would inside a namespace.
	noop := client.If(client.AbsentOp(fmt.Sprintf("/%x", fingerprint)))
	switch _, err := r.shared.client.Txn(client.WithIdempotencyKey(r.ctx, key), noop); {
	case errors.Is(err, client.ErrKeyReused):
		return r.client.Once(r.ctx, key, fingerprint, func(context.Context) error { return err })
	case err != nil:
		return 0, err
	case errors.Is(result, client.ErrKeyReused): // the key was sealed before this attempt's write
		return 0, errCompleted
	}
	return 0, result
}
