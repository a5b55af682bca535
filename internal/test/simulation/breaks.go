package simulation

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
)

// shortZxidLimit is the first number that Lua clients cannot carry.
const shortZxidLimit = 1e14

// passClock moves the site's zxids beyond those that a break would derive from the clock, as an import
// of etcd's keys can.
func (s site) passClock() bool {
	s.note("zxids ahead of the clock")
	s.longZxids = true
	return s.setUp(func(ctx context.Context, c *client.Client) error {
		return plumbing.ImportPart(ctx, c, &wire.ImportPart{Zxid: shortZxidLimit / 2})
	})
}

// mayFollow reports whether a cluster may continue at next after a copy that has issued last.
func (w *world) mayFollow(last, next client.Zxid) bool {
	return next > last && (next < shortZxidLimit || w.longZxids)
}

// checkGaps checks that watches which resume from before a break begin with a gap.
func (s site) checkGaps(positions ...client.Zxid) {
	s.setUp(func(ctx context.Context, c *client.Client) error {
		for _, since := range positions {
			for _, path := range []string{s.root, nodepath.Join(s.root, "absent")} {
				w, err := c.AddWatch(ctx, path, client.Recursive(), client.Since(since))
				if err != nil {
					return err
				}
				first := nextEvent(w.C())
				w.Close()
				if first.Type != client.EventGap {
					s.fail("M8: a watch on %s resumes from %d, before a break, without a gap", path, since)
				}
				s.count("watch resumed across a break")
			}
			if _, err := c.ListPage(ctx, s.root, "", 1, client.AsOf(since)); !errors.Is(err, client.ErrCompacted) {
				s.fail("M8: a listing as of %d, before a break, returns %v", since, err)
			}
		}
		return nil
	})
}

// nextEvent returns the zero event if none comes soon.
func nextEvent(events <-chan client.Event) (e client.Event) {
	select {
	case e = <-events:
	case <-time.After(callWithin):
	}
	return e
}

func (f *failover) catchesUp() bool {
	if f.failed() {
		return false
	}
	if !f.standby.eventually("M5: the standby has not caught up", func(context.Context) bool { return f.caughtUp() }) {
		f.fail("M5: its record is %+v", f.record)
	}
	return !f.failed()
}

// movesAtQuota fills a quota that both sites have, and moves more than a batch to an earlier path.
func (f *failover) movesAtQuota() bool {
	const nodes, size = 12, 150
	for _, s := range []site{f.source, f.standby} {
		s.setUp(func(ctx context.Context, c *client.Client) error {
			return admin.ChangeQuota(ctx, c, nodepath.Join(s.root, "full"), func(q *access.Quota) { q.Bytes.Hard = nodes * size })
		})
	}
	write := func(ops ...client.Op) bool {
		return f.source.setUp(func(ctx context.Context, c *client.Client) error {
			_, err := c.Multi(ctx, ops...)
			return err
		}) && f.catchesUp()
	}
	full := nodepath.Join(f.source.root, "full")
	create := client.CreateOp(full+"/z/s", make([]byte, size), client.Sequential(), client.Parents())
	return write(slices.Repeat([]client.Op{create}, nodes)...) && write(client.MoveTreeOp(full+"/z", full+"/a"))
}
