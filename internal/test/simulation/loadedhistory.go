package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

const chroniclePath = foreignPrefix + "chronicle"

// A chronicle holds every version of one subtree, with all stats and data.
type chronicle []chronicleEntry

type chronicleEntry struct {
	zxid   client.Zxid
	events []chronicleEvent
	nodes  map[string]nodeVersion // afterwards
}

type chronicleEvent struct {
	zxid client.Zxid
	kind client.EventType
	path string
	nodeVersion
}

type nodeVersion struct {
	stat client.Stat
	data string
}

func versionOf(n *znode.Node) nodeVersion {
	if n == nil {
		return nodeVersion{}
	}
	return nodeVersion{n.Stat(), string(n.Data())}
}

func (c *chronicle) follow(t *truth, s *step) {
	if len(s.changes) == 0 || !nodepath.Within(s.changes[0].Path, chroniclePath) {
		return
	}
	e := chronicleEntry{zxid: t.st.Zxid(), nodes: map[string]nodeVersion{}}
	for _, change := range s.changes {
		e.events = append(e.events, chronicleEvent{e.zxid, client.EventType(change.Type), change.Path, versionOf(change.New)})
	}
	for n := range walk(t.st.Tree(), chroniclePath) {
		e.nodes[n.Path()] = versionOf(n)
	}
	*c = append(*c, e)
}

// readLoadedHistory checks H1 at a server that has received its history in a snapshot, and again
// after it has restarted from one of its own.
func (r *catchUpRun) readLoadedHistory() error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*healthyWithin)
	defer cancel()
	n := r.anyFollower()
	writer, err := r.dialAt(ctx, r.leader, 2*sessionTimeout)
	if err != nil {
		return err
	}
	defer closeClient(writer)
	var past chronicle
	defer r.truth.observe(func(s *step) { past.follow(r.truth, s) })()
	loaded, err := r.leaveBehind(ctx, n, func() error {
		_, _, err := writer.Create(ctx, chroniclePath, nil)
		r.changeChronicle(ctx, writer)
		return err
	})
	if err != nil {
		return err
	}
	if loaded {
		r.count("history read from a snapshot")
	}
	if err := r.compareHistory(ctx, n, past); err != nil {
		return err
	}
	r.changeChronicle(ctx, writer)
	n.kill()
	r.settle()
	return r.compareHistory(ctx, n, past)
}

// changeChronicle makes transactions on a few nodes, so that each is often changed and recreated.
func (r *catchUpRun) changeChronicle(ctx context.Context, c *client.Client) {
	for range 10 + r.rng.IntN(20) {
		var ops []client.Op
		for range oneOf(r.rng, 1, 1, 3) {
			path := chroniclePath + oneOf(r.rng, "/a", "/a/x", "/a/y", "/b", "/b/x")
			data := oneOf(r.rng, nil, fmt.Append(nil, r.rng.IntN(100)), fmt.Append(nil, r.rng.Int()))
			ops = append(ops, client.CreateOp(path, []byte(path), client.Parents(), client.IfAbsent()))
			if !r.oneIn(4) {
				ops = append(ops, client.SetOp(path, data))
			}
			if r.oneIn(4) {
				ops = append(ops, client.DeleteTreeOp(path))
			}
		}
		if _, err := c.Multi(ctx, ops...); err != nil {
			r.fail("P12: a write fails at the leader: %v", err)
		}
	}
}

// compareHistory lists each version of the subtree at n, and replays the events after it.
func (r *catchUpRun) compareHistory(ctx context.Context, n *node, past chronicle) error {
	c, err := r.dialAt(ctx, n, 2*sessionTimeout)
	if err != nil {
		return err
	}
	defer closeClient(c)
	var later []chronicleEvent
	for _, e := range slices.Backward(past) {
		page, err := c.ListPage(ctx, chroniclePath, "", 100, client.AsOf(e.zxid), client.WithStats(), client.WithData())
		if errors.Is(err, client.ErrCompacted) {
			if r.historyAge == 0 && len(r.truth.changes)-r.truth.after(e.zxid) <= historyChangesMin {
				r.fail("H1: server %d has no history from transaction %d, %d events ago", n.id, e.zxid, len(later))
			}
			r.count("start of a loaded history")
			return nil
		}
		if err != nil {
			return err
		}
		got := map[string]nodeVersion{}
		for _, entry := range page.Entries {
			got[entry.Path] = nodeVersion{entry.Stat, string(entry.Data)}
		}
		if !maps.Equal(got, e.nodes) {
			r.fail("H1: server %d lists %+v as of transaction %d, want %+v", n.id, got, e.zxid, e.nodes)
		}
		if err := r.compareEvents(ctx, c, e.zxid, later); err != nil {
			return err
		}
		later = slices.Concat(e.events, later)
	}
	return nil
}

func (r *catchUpRun) compareEvents(ctx context.Context, c *client.Client, since client.Zxid, events []chronicleEvent) error {
	w, err := c.AddWatch(ctx, chroniclePath, client.Recursive(), client.WithNode(), client.Since(since))
	if err != nil {
		return err
	}
	defer w.Close()
	for _, want := range events {
		var e client.Event
		select {
		case e = <-w.C():
		case <-ctx.Done():
		}
		if e.Type == client.EventGap && (r.historyAge != 0 || len(events) > historyChangesMin) {
			break // evicted since the listing
		}
		if got := (chronicleEvent{e.Zxid, e.Type, e.Path, nodeVersion{e.Stat, string(e.Data)}}); got != want {
			r.fail("H1: a watch from transaction %d reports %+v, want %+v", since, got, want)
			break
		}
	}
	return nil
}
