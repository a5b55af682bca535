package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/pool"
)

// A session may always give up its own contenders, so the gateway removes them with its own
// permissions when the caller's do not suffice. The cluster's rule alone is not enough: it waives
// only the delete, and a request must also read the nodes to find them.

// asGateway calls f with a client that has the gateway's permissions, in the request's namespace.
// f runs even if the caller has disconnected, and must change only nodes of the request's session.
func (r *request) asGateway(f func(context.Context, *client.Client) error) error {
	ctx, cancel := r.cleanupContext()
	defer cancel()
	s, release, err := r.gateway.clients.Share(ctx, pool.Gateway)
	if err != nil {
		return err
	}
	defer release()
	err = f(ctx, r.rooted(s))
	if errors.Is(err, client.ErrSessionExpired) { // not the request's session
		p := lostContact()
		p.Outcome = outcome(err)
		return p
	}
	return err
}

// discard deletes the nodes below path that the request's session created in transaction z, and
// reports whether there were any.
func (r *request) discard(path string, z client.Zxid) (found bool, err error) {
	err = r.asGateway(func(ctx context.Context, c *client.Client) error {
		owned, err := c.EphemeralsOf(ctx, r.caller.Session.Session(), path)
		if err != nil {
			return err
		}
		for _, node := range owned {
			stat, exists, err := c.Exists(ctx, node, client.AtLevel(client.Session))
			if exists && stat.Czxid == z {
				found = true
				err = c.Delete(ctx, node, client.IfCzxid(z))
			}
			if err != nil && !errors.Is(err, client.ErrNoNode) && !errors.Is(err, client.ErrMismatch) {
				return err
			}
		}
		return nil
	})
	return found, err
}

// failAfterCreate returns the response to a request that failed with cause after transaction z had
// created its ticket or claim below path. An error does not name that node. The node therefore
// stays only for a retry with the same idempotency key, and the outcome is then unknown.
func (r *request) failAfterCreate(path string, z client.Zxid, cause error) error {
	p := r.problem(cause)
	// After status 401, a client retries with its renewed token.
	retried := r.Header.Get(keyHeader) != "" && (p.Transient() || p.Outcome != "" || r.moved(cause) || p.Status == http.StatusUnauthorized)
	if !retried {
		if _, err := r.discard(path, z); err == nil {
			return cause
		}
	}
	p.Outcome = outcomeUnknown
	return p
}

// releaseDenied releases the nodes that transaction z created below path, if err denied that to the
// session that owns them. It returns gone if the session has no such node, and otherwise err.
func (r *request) releaseDenied(err error, path string, z client.Zxid, gone error) error {
	if err == nil || z == 0 || r.caller.Session.IsZero() || r.problem(err).Status != http.StatusForbidden {
		return err
	}
	found, err := r.discard(path, z)
	if !found {
		return cmp.Or(err, gone)
	}
	return err
}
