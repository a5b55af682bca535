package recipes

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// tokenLine is a process's view of those that wait for a bucket's tokens. Each has an ephemeral
// child of the bucket with the number that it needs, and the others leave that many. The line
// provides only fairness; the limit does not depend on it.
type tokenLine struct {
	place    *contender // this process's node, or nil
	ahead    int        // the tokens that processes ahead of it need
	unseen   int        // the tokens that others took during its latest write
	previous string     // the name of the waiter directly ahead, if known

	first       string    // the waiter at the front
	moves       bool      // the previous read saw another one there
	turnBegan   time.Time // since when there have been enough tokens for it; zero until then
	stalled     int64     // waiters with lower sequence numbers are ignored
	rejoinAfter time.Time // until then the process has no place, and ignores the line
}

// read updates ahead, for a bucket that is in the state b.
func (t *tokenLine) read(ctx context.Context, x atomicNode, b *bucket) error {
	t.ahead, t.previous = 0, ""
	if time.Now().Before(t.rejoinAfter) {
		return nil
	}
	page, err := x.c.ChildrenPage(ctx, x.path, sequentialName(turnPrefix, t.stalled-1), tokenLinePage,
		local, client.WithStats(), client.WithData())
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return err
	}
	own := layout.NextSequence(page.Stat.Cversion, page.Stat.NumChildren)
	if own < t.stalled { // the bucket was recreated
		t.stalled = 0
	}
	if t.place != nil {
		own = turnNumber(t.place.name)
	}
	first, hasTurn, more := "", false, page.More
	for i, waiter := range page.Children {
		if waiter.Stat.Owner == 0 || turnNumber(waiter.Name) >= own {
			more = false
			break
		}
		n := min(permitsOf(waiter.Data), b.state.Burst)
		if i == 0 {
			first, hasTurn = waiter.Name, b.level >= float64(n)
		}
		t.previous = waiter.Name
		t.ahead += n
	}
	if unlisted := min(own-turnNumber(t.previous)-1, page.Stat.NumChildren-tokenLinePage); more && unlisted > 0 {
		t.ahead += int(unlisted) // an estimate
		t.previous = ""
	}
	if t.isStalled(first, hasTurn) { // it may be dead, and so may any number behind it
		t.stalled, t.ahead = own, 0
	}
	return nil
}

// isStalled notes the first waiter, and reports whether it has left its tokens for too long.
func (t *tokenLine) isStalled(first string, hasTurn bool) bool {
	if first != t.first || !hasTurn {
		t.turnBegan = time.Time{}
	}
	if hasTurn && t.turnBegan.IsZero() {
		t.turnBegan = time.Now()
	}
	t.moves = t.first != "" && first != t.first
	t.first = first
	return hasTurn && time.Since(t.turnBegan) >= tokenTurnMax
}

// turnNumber returns the sequence number of a waiter's node. Other nodes come last.
func turnNumber(name string) int64 {
	n, err := strconv.ParseInt(strings.TrimPrefix(name, turnPrefix), 10, 64)
	if err != nil {
		return math.MaxInt64
	}
	return n
}

// adjust returns when to read the line again, if the tokens are expected after pause. That is early,
// because a taking that is seen late forfeits the time since.
func (t *tokenLine) adjust(pause time.Duration) time.Duration {
	switch {
	case pause == 0 || t.ahead == 0:
		return pause
	case t.previous == "" && t.moves: // far back
		return max(pause-pause/8, tokenLinePause)
	}
	return min(max(pause/2, tokenLinePause), tokenTurnMax)
}

// watchPrevious watches the waiter ahead, if there is one and a watch is available. A process
// credits time only from when it has seen a taking, so it must see that one promptly.
func (t *tokenLine) watchPrevious(x atomicNode) (w *client.Watch, gone bool) {
	if t.place == nil || t.ahead == 0 || t.previous == "" {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), tokenTurnMax)
	defer cancel()
	_, there, err := x.c.Exists(ctx, nodepath.Join(x.path, t.previous), local, client.WithWatch(&w))
	return w, err == nil && !there
}

// reserved returns the tokens to leave for others. A process that passes the line must also allow
// for those that are passing it at the same time.
func (t *tokenLine) reserved() int {
	if t.place == nil && t.ahead > 0 {
		return t.ahead + t.unseen
	}
	return t.ahead
}

// mayJoin reports whether the process has no place, and could get one.
func (t *tokenLine) mayJoin() bool { return t.place == nil && !time.Now().Before(t.rejoinAfter) }

// join takes a place for n tokens. Permissions or a quota may prevent that, which fails no call.
func (t *tokenLine) join(ctx context.Context, x atomicNode, n int) {
	path, stat, err := x.c.Create(ctx, nodepath.Join(x.path, turnPrefix), []byte(strconv.Itoa(n)), client.Ephemeral(), client.Sequential())
	if err != nil {
		t.rejoinAfter = time.Now().Add(bucketPauseMax)
		return
	}
	t.place = new(newContender(x.path, client.Result{Path: path, Stat: stat}))
}

// leaveOps returns the operations that give up the place, if there is one.
func (t *tokenLine) leaveOps() []client.Op {
	if t.place == nil {
		return nil
	}
	return t.place.deleteOps()
}

// forget drops the place, and reports true, if err from deleting it means that it is gone or that
// the process may not delete it.
func (t *tokenLine) forget(err error) bool {
	if errors.Is(err, client.ErrNoAuth) {
		t.rejoinAfter = time.Now().Add(math.MaxInt64)
	} else if !isConflict(err) {
		return false
	}
	t.place = nil
	return true
}

// leave gives up the place, which must exist.
func (t *tokenLine) leave(c *client.Client) {
	withdraw(context.Background(), c, []contender{*t.place})
	t.place = nil
}
