package recipes

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A request fits, and may be granted, once the limit covers its permits plus those of the holders
// and of all requests ahead of it. This rule keeps the holders within the limit, in whatever order
// the grants are applied: among any set of simultaneous holders, the one that queued last counted
// all the others before it took its permits.

// A fit describes the requests at the head of a semaphore's queue that can be granted now.
type fit struct {
	requests []client.Child // requests that can be granted together, in queue order
	spare    int            // permits that a new request could get at once
}

// readFit returns the queued requests that can be granted within limit. The caller must read the
// limit first.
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
	// Ignore permits granted after the queue was listed. Each belongs either to a listed request,
	// which is counted below, or to a later request that has already counted the listed ones.
	out, err := permitsInUse(ctx, c, semaphore, at, local)
	if err != nil {
		return fit{}, err
	}
	spare := limit - out
	for i, request := range queue.Children {
		n := permitsOf(request.Data)
		// Sequence numbers beyond ten digits do not sort bytewise.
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

// from returns the suffix of f.requests that starts at me, or nil if me is not among them.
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
