package contract

import (
	"cmp"
	"context"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
)

// audit lists the writes that reached the register. It resolves unknown outcomes, which would
// otherwise make the linearizability search exponential. A wrong audit causes a violation, because
// the versions in the other responses no longer fit.
type audit struct {
	zxids    map[string]client.Zxid // by value; values are unique
	complete bool
}

// watch records writes until the node at path is deleted.
func (a *audit) watch(ctx context.Context, c *client.Client, path string, since client.Zxid) error {
	watch, err := c.AddWatch(ctx, path, client.Since(since), client.WithNode())
	if err != nil {
		return err
	}
	defer watch.Close()
	a.zxids = map[string]client.Zxid{}
	gap := false
	for e := range client.Until(ctx, watch.C()) {
		switch e.Type {
		case client.EventGap:
			gap = true
		case client.EventDataChanged:
			a.zxids[string(e.Data)] = e.Zxid
		case client.EventDeleted:
			a.complete = !gap
			return nil
		}
	}
	return cmp.Or(ctx.Err(), watch.Err())
}

func (a *audit) resolve(operations []history.Operation) {
	for i := range operations {
		op := &operations[i]
		if op.In.Kind != history.Set || op.Out.Fate != history.Unknown {
			continue
		}
		if op.Out.Zxid = a.zxids[string(op.In.Data)]; op.Out.Zxid == 0 && a.complete {
			op.Out.Fate = history.NotApplied
		}
	}
}
