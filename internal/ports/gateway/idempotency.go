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
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/recipes"
)

var sequenceParam = param{"sequence", "numbers the requests that reuse one " + keyHeader + ", from 1; only the latest can be retried", openapi.Integer}

// errCompleted is returned for a retry whose first attempt finished without changing anything.
var errCompleted = errors.New("an earlier request with this " + keyHeader + " finished without changing anything; use a new key")

// withSequence adds the request's sequence number, if any, to ctx.
func (r *request) withSequence(ctx context.Context) (context.Context, error) {
	switch n, given, err := r.number(sequenceParam.name); {
	case err != nil || !given:
		return ctx, err
	case n == 0 || r.Header.Get(keyHeader) == "":
		return nil, problem.BadRequest("sequence must be positive, and requires the header %s", keyHeader)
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

// writeContext returns the context for the request's next write, with its idempotency key. It is
// only for writes that do not depend on an earlier read; others use [request.once].
func (r *request) writeContext() context.Context {
	if key := r.nextKey(); key != "" {
		return client.WithIdempotencyKey(r.ctx, key)
	}
	return r.ctx
}

// once runs a recipe's read-modify-write operation, guarded by the request's Coxswain-Hold and
// Idempotency-Key headers. If an earlier request with the same key has already applied it, once
// reports replayed and sets r.zxid to the zxid of that write.
func (r *request) once(operation func(commit recipes.CommitFunc) error) (replayed bool, err error) {
	var wrote bool
	var result error
	run := func(keyed context.Context) error {
		result = operation(func(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
			switch {
			case len(ops) > 0 && patience.Of(ctx).MustSend:
				ctx = patience.MustSend(keyed)
			case len(ops) > 0:
				ctx = keyed
			case r.hold == (hold{}):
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
	// Leave the parameters out of the hash that a retry of this request may change.
	if r.query.Has(ticketParam.name) || r.route.waitMayVary {
		query = maps.Clone(query)
		query.Del(waitParam.name)
		if r.route.waitMayVary {
			query.Del(takeParam.name)
		}
	}
	h := sha256.New()
	fmt.Fprintf(h, "%s %q %q %v %v %v %q\n", r.Method, r.URL.Path, query.Encode(),
		r.caller.Session.Session(), r.hold, r.match, r.Header.Get(ifNoneMatch))
	h.Write(r.body.data)
	return h.Sum(nil)
}

// conclusive reports whether err is success, or a failure that the client is not expected to retry.
func (r *request) conclusive(err error) bool {
	if err == nil || errors.Is(err, recipes.ErrHeld) || errors.Is(err, recipes.ErrLost) || errors.Is(err, recipes.ErrEmpty) {
		return true
	}
	p := r.problem(err)
	return p.Status < http.StatusInternalServerError && !p.Transient() && p.Outcome == ""
}

// seal records key as used after an operation finished with result and wrote nothing. Otherwise a
// delayed duplicate of the request could still be applied, and for example acquire a lock after the
// client was told 409. If a duplicate was applied first, seal returns its zxid.
func (r *request) seal(key string, fingerprint []byte, result error) (earlier client.Zxid, err error) {
	// Record the key by sending it with a transaction that changes nothing. Use the client that is
	// not confined to the request's namespace, because the transaction's condition needs no
	// permission on a top-level path, but would need one inside a namespace.
	noop := client.If(client.AbsentOp(fmt.Sprintf("/%x", fingerprint)))
	switch _, err := r.shared.Client.Txn(client.WithIdempotencyKey(r.ctx, key), noop); {
	case errors.Is(err, client.ErrKeyReused):
		return r.client.Once(r.ctx, key, fingerprint, func(context.Context) error { return err })
	case err != nil:
		return 0, err
	case errors.Is(result, client.ErrKeyReused): // an earlier attempt had already sealed the key
		return 0, errCompleted
	}
	return 0, result
}
