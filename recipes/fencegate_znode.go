package recipes

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// A ZnodeGate is a [FenceGate] for resources accessed by many processes. It stores tokens in the
// service:
//
//	/gates/disk%207    persistent: {"alone":1204,"shared":1190}
//
// A new token costs a read and a write; a known token costs a linearizable read. Stored tokens only
// increase and survive restarts.
//
// The check is not atomic with the action: if a process pauses after Admit, a newer holder may act
// first. A ZnodeGate catches the common case of a process that resumes late and then checks, but
// does not replace a check in the resource or a [MemoryGate]. Call Admit before each step.
//
// The gate never deletes its nodes. Deleting a node readmits stale tokens, so do so only when the
// resource no longer exists.
//
// A ZnodeGate is safe for concurrent use by any number of goroutines and processes.
type ZnodeGate struct {
	c    *client.Client
	path string
}

// NewZnodeGate returns the gate that stores its tokens below path, which need not exist. It does
// not contact the service.
func NewZnodeGate(c *client.Client, path string) *ZnodeGate { return &ZnodeGate{c: c, path: path} }

// Admit implements [FenceGate]. The resource name must not be empty, "." or "..". If Admit fails
// with ctx's cause or an error from [client.Client.Set] or [client.Client.Create], the outcome is
// unknown and it may be retried.
func (g *ZnodeGate) Admit(ctx context.Context, resource string, token client.Zxid) error {
	return g.check(ctx, resource, token, false)
}

// AdmitShared implements [FenceGate]. It fails like [ZnodeGate.Admit].
func (g *ZnodeGate) AdmitShared(ctx context.Context, resource string, token client.Zxid) error {
	return g.check(ctx, resource, token, true)
}

func (g *ZnodeGate) check(ctx context.Context, resource string, token client.Zxid, shared bool) error {
	path := nodepath.Join(g.path, escapeName(resource))
	for retry := newBackoff(); ; {
		known, guard, err := g.read(ctx, path)
		if err != nil {
			return failed("admit", path, err)
		}
		after, err := known.admit(resource, token, shared)
		if err != nil || after == known {
			return err
		}
		data, err := json.Marshal(after)
		if err != nil {
			return failed("admit", path, err)
		}
		if guard == nil {
			_, _, err = g.c.Create(ctx, path, data, client.Parents())
		} else {
			_, err = g.c.Set(ctx, path, data, guard)
		}
		if !errors.Is(err, client.ErrNodeExists) && !errors.Is(err, client.ErrMismatch) && !errors.Is(err, client.ErrNoNode) {
			return failed("admit", path, err)
		}
		// Another token, possibly a higher one, was admitted concurrently.
		if _, err := retry.wait(ctx); err != nil {
			return failed("admit", path, err)
		}
	}
}

// read returns the tokens stored at path and a guard for replacing them. The guard is nil if the
// node does not exist.
func (g *ZnodeGate) read(ctx context.Context, path string) (marks, client.WriteOption, error) {
	n, err := g.c.Get(ctx, path, linearizable)
	if errors.Is(err, client.ErrNoNode) {
		return marks{}, nil, nil
	} else if err != nil {
		return marks{}, nil, err
	}
	var m marks
	err = json.Unmarshal(n.Data, &m)
	return m, client.IfMzxid(n.Stat.Mzxid), err
}
