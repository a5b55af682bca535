package recipes

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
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

	first       client.Zxid // the waiter at the front, while there are enough tokens for it
	firstSince  time.Time
	stalled     client.Zxid // the waiters up to this one are ignored
	rejoinAfter time.Time   // until then the process has no place, and ignores the line
}

// read updates ahead, for a bucket that is in the state b.
func (t *tokenLine) read(ctx context.Context, x atomicNode, b *bucket) error {
	t.ahead = 0
	if time.Now().Before(t.rejoinAfter) {
		return nil
	}
	page, err := x.c.ChildrenPage(ctx, x.path, turnPrefix, tokenLinePage, local, client.WithStats(), client.WithData())
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return err
	}
	var first, last client.Zxid
	unlisted := int(page.Stat.NumChildren) - len(page.Children)
	for _, waiter := range page.Children {
		if !strings.HasPrefix(waiter.Name, turnPrefix) || t.place != nil && waiter.Stat.Czxid >= t.place.czxid {
			unlisted = 0
			break
		}
		if waiter.Stat.Owner == 0 || waiter.Stat.Czxid <= t.stalled {
			continue
		}
		n := min(permitsOf(waiter.Data), b.state.Burst)
		if last == 0 && b.level >= float64(n) {
			first = waiter.Stat.Czxid
		}
		last, t.previous = waiter.Stat.Czxid, waiter.Name
		t.ahead += n
	}
	if page.More && last != 0 && unlisted > 0 {
		t.ahead += min(unlisted, t.distanceFrom(t.previous)) // an estimate
		t.previous = ""
	}
	// A waiter that does not take its tokens may be dead, and so may any number behind it.
	if first != t.first {
		t.first, t.firstSince = first, time.Now()
	} else if first != 0 && time.Since(t.firstSince) > tokenTurnMax {
		t.stalled, t.ahead = last, 0
	}
	return nil
}

// distanceFrom returns how many waiters have joined between the named one and this process.
func (t *tokenLine) distanceFrom(name string) int {
	if t.place == nil {
		return math.MaxInt
	}
	own, _ := strconv.Atoi(sequence(t.place.name))
	other, _ := strconv.Atoi(sequence(name))
	return max(own-other-1, 0)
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
