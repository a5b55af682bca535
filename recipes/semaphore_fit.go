package recipes

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// A request may be granted once it fits beside the holders and all requests ahead of it. Of any
// simultaneous holders, the one that queued last has then counted all the others, so the limit holds
// in whatever order their grants are applied. Earlier releases follow a stricter form of this rule:
// they also wait until the request is first.

// A fit is the front of a semaphore's queue.
type fit struct {
	requests []client.Child // those that can all be granted, in order
	spare    int            // permits that a new request could get at once
}

// readFit reads the requests that fit into limit, which the caller must have read before.
func readFit(ctx context.Context, c *client.Client, semaphore string, limit int) (fit, error) {
	holders, _, err := c.Exists(ctx, nodepath.Join(semaphore, permitsName), local)
	most := limit - int(holders.NumChildren)
	if err != nil || most <= 0 {
		return fit{}, err
	}
	var at client.Zxid
	queue, err := c.ChildrenPage(ctx, nodepath.Join(semaphore, queueName), "", min(most, linePageMax),
		local, client.WithStats(), client.WithData(), client.WithZxid(&at))
	if errors.Is(err, client.ErrNoNode) {
		at = anyZxid
	} else if err != nil {
		return fit{}, err
	}
	// A later grant is that of a listed request, or of one behind them that has counted them.
	out, err := permitsInUse(ctx, c, semaphore, at, local)
	if err != nil {
		return fit{}, err
	}
	spare := limit - out
	for i, request := range queue.Children {
		n := permitsOf(request.Data)
		// Longer numbers do not sort bytewise.
		ordered := strings.HasPrefix(request.Name, waitPrefix) && len(request.Name) == len(waitPrefix)+layout.SequenceDigits
		if !ordered || isUnreadable(request) || n > spare {
			return fit{requests: queue.Children[:i]}, nil
		}
		spare -= n
	}
	if queue.More {
		spare = 0
	}
	return fit{queue.Children, spare}, nil
}

// from returns the fitting requests from me on, or nil if me does not fit.
func (f fit) from(me contender) []client.Child {
	for i, request := range f.requests {
		if request.Name == me.name && request.Stat.Czxid == me.czxid {
			return f.requests[i:]
		}
	}
	return nil
}

const anyZxid client.Zxid = math.MaxInt64

// permitsInUse counts the permits granted up to transaction upTo. Permits released concurrently may
// or may not be counted.
func permitsInUse(ctx context.Context, c *client.Client, path string, upTo client.Zxid, options ...client.ReadOption) (int, error) {
	out := 0
	for child, err := range readChildren(ctx, c, nodepath.Join(path, permitsName), options...) {
		if errors.Is(err, client.ErrNoNode) {
			return 0, nil
		} else if err != nil {
			return 0, err
		}
		if child.Stat.Czxid <= upTo {
			out += permitsOf(child.Data)
		}
	}
	return out, nil
}
