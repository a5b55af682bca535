package simulation

import (
	"context"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
)

// checkedWatch compares an anonymous client's persistent watch with the truth. Each change up to the
// watch's position must be delivered in order, or lie within a gap.
type checkedWatch struct {
	*servers
	watch     *client.PersistentWatch
	path      string
	recursive bool
	next      int         // the first of the truth's changes that is not accounted for
	through   client.Zxid // the position that was checked last
	events    int
}

func (s *servers) addWatch(ctx context.Context, c *client.Client, path string, recursive bool, opts ...client.WatchOption) (*checkedWatch, error) {
	if recursive {
		opts = append(opts, client.Recursive())
	}
	w, err := c.AddWatch(ctx, path, opts...)
	if err != nil {
		return nil, err
	}
	return &checkedWatch{servers: s, watch: w, path: path, recursive: recursive, next: s.truth.after(w.Zxid())}, nil
}

func (s *servers) resumeWatch(ctx context.Context, c *client.Client, path string, recursive bool, since client.Zxid) (*checkedWatch, error) {
	w, err := s.addWatch(ctx, c, path, recursive, client.Since(since))
	if err == nil {
		w.next = s.truth.after(since)
	}
	return w, err
}

// resumeNearChange resumes a few watches from just before or after a change that concerns them. The
// server may have evicted that change, and must then tell those two cases apart without it.
func (s *servers) resumeNearChange(ctx context.Context, c *client.Client) {
	for range 3 {
		change := s.drawChanged()
		if change.Path == "/" {
			continue
		}
		path := oneOf(s.rng, change.Path, nodepath.Parent(change.Path))
		since := change.Zxid - client.Zxid(s.rng.IntN(2))
		if w, err := s.resumeWatch(ctx, c, path, path == "/" || s.oneIn(2), since); err == nil {
			defer w.finish()
		}
	}
	s.readCurrent(ctx, c) // advances the watches' positions
}

// drawChanged returns a past change that anonymous clients can see, or else the root without a zxid.
func (s *servers) drawChanged() history.Change {
	if all := s.truth.changes; len(all) > 0 {
		if c := all[len(all)-1-s.rng.IntN(min(len(all), oneOf(s.rng, 10, 100, 1000)))]; !hiddenFromAnonymous(c.Path) {
			return c
		}
	}
	return history.Change{Path: "/"}
}

// follow checks the watch until its client is closed.
func (w *checkedWatch) follow() {
	for e := range w.watch.C() {
		w.check(e)
	}
}

// finish checks the events that have arrived and the position after them, and closes the watch.
func (w *checkedWatch) finish() {
	defer w.watch.Close()
	for len(w.watch.C()) > 0 {
		w.check(<-w.watch.C())
	}
	if w.watch.Err() == nil {
		w.checkThrough(w.watch.Zxid())
	}
}

func (w *checkedWatch) check(e client.Event) {
	w.events++
	if e.Type == client.EventGap {
		w.count("watch gap")
		if e.Zxid <= e.From || e.Zxid < w.through || e.Zxid > w.truth.st.Zxid() {
			w.fail("P6: a watch on %s at %d reports a gap from %d to %d", w.path, w.through, e.From, e.Zxid)
		}
		w.checkThrough(e.From)
		w.next, w.through = w.truth.after(e.Zxid), e.Zxid
		return
	}
	want, _ := w.due()
	if got := (history.Change{Zxid: e.Zxid, Type: e.Type, Path: e.Path}); got != want {
		w.fail("P6: a watch on %s (recursive: %t) reports %v, but the next change is %v", w.path, w.recursive, got, want)
	}
	w.next, w.through = w.next+1, e.Zxid
}

// checkThrough checks the claim that the watch has had all events through a transaction.
func (w *checkedWatch) checkThrough(zxid client.Zxid) {
	if missed, ok := w.due(); ok && missed.Zxid <= zxid {
		w.fail("P6: a watch on %s (recursive: %t) reaches %d with neither %v nor a gap", w.path, w.recursive, zxid, missed)
	}
	w.through = zxid
}

// due returns the next event, if it is decided.
func (w *checkedWatch) due() (history.Change, bool) {
	for ; w.next < len(w.truth.changes); w.next++ {
		switch c := w.truth.changes[w.next]; {
		case hiddenFromAnonymous(c.Path):
		case c.Path == w.path, w.recursive && nodepath.Within(c.Path, w.path):
			return c, true
		case c.Type != client.EventDataChanged && nodepath.Parent(c.Path) == w.path:
			return history.Change{Zxid: c.Zxid, Type: client.EventChildrenChanged, Path: w.path}, true
		}
	}
	return history.Change{}, false
}

func hiddenFromAnonymous(path string) bool {
	return access.Reserved(path) || nodepath.Within(path, namespaceRoot)
}
