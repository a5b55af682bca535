package gateway

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

// write runs a transaction, guarded by the request's Coxswain-Hold and Idempotency-Key headers.
func (r *request) write(conditions, then, other []client.Op) (client.TxnResult, error) {
	return r.transact(r.writeContext(), conditions, then, other)
}

// transact runs a transaction that applies then if the conditions are true, and other if not. If
// the request has a Coxswain-Hold header, either branch fails unless that lock is still held. If
// the client disconnects before the transaction is sent, it is never sent.
func (r *request) transact(ctx context.Context, conditions, then, other []client.Op) (client.TxnResult, error) {
	if deadline, _ := r.ctx.Deadline(); r.outlivesCaller {
		caller, cancel := context.WithDeadline(r.lifetime, deadline)
		defer cancel()
		ctx = patience.UnlessLeft(ctx, caller)
	}
	checks := r.hold.checks()
	done, err := r.client.Txn(ctx, client.If(conditions...).Then(checks...).Then(then...).Else(checks...).Else(other...))
	r.zxid = done.Zxid
	if e, ok := errors.AsType[*client.Error](err); ok && len(checks) > 0 && e.Branch != client.BranchIf {
		if e.Index == 0 && (e.Code == wire.CodeNoNode || e.Code == wire.CodeMismatch) {
			return done, r.hold.lost()
		}
		e.Index--
	}
	if err == nil {
		done.Results = done.Results[len(checks):]
	}
	return done, err
}

// writeOne applies a single operation.
func (r *request) writeOne(op client.Op) (client.Result, error) {
	done, err := r.write(nil, []client.Op{op}, nil)
	if err != nil {
		return client.Result{}, err
	}
	return done.Results[0], nil
}

// createOptions returns the create options selected by the query parameters.
func (r *request) createOptions() ([]client.CreateOption, error) {
	parents, err := r.flag("parents")
	if err != nil {
		return nil, err
	}
	sequential, err := r.flag("sequential")
	if err != nil {
		return nil, err
	}
	return r.kindOptions(&createJSON{Kind: r.query.Get("kind"), TTL: r.query.Get("ttl"), Parents: parents, Sequential: sequential})
}

// kindOptions validates c and converts it to create options.
func (r *request) kindOptions(c *createJSON) (options []client.CreateOption, err error) {
	if c.Parents {
		options = append(options, client.Parents())
	}
	if c.Sequential {
		options = append(options, client.Sequential())
	}
	if c.IfAbsent {
		options = append(options, client.IfAbsent())
	}
	if (c.TTL != "") != (c.Kind == "ttl") {
		return nil, problem.BadRequest("kind=ttl and a ttl, such as 10m, must be set together")
	}
	switch c.Kind {
	case "", "persistent":
	case "ephemeral":
		if r.caller.Session.IsZero() {
			return nil, problem.BadRequest("an ephemeral node needs a session; open one with POST /v1/sessions and pass it in the header %s", sessionHeader)
		}
		options = append(options, client.Ephemeral())
	case "container":
		options = append(options, client.Container())
	case "ttl":
		ttl, err := usertext.Duration(c.TTL)
		if err != nil {
			return nil, problem.BadRequest("ttl: %v", err)
		}
		options = append(options, client.TTL(ttl))
	default:
		return nil, problem.BadRequest("kind: want persistent, ephemeral, container or ttl, not %q", c.Kind)
	}
	return options, nil
}
