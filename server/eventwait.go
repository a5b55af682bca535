package server

import (
	"bytes"

	"github.com/coxswain-io/coxswain/znode"
)

// eventWait holds back the responses that must follow a connection's postponed events, so that
// neither Apply nor the connection's pings wait for those. A read stays queued. A write's result
// exists only during Apply, so it is kept in encoded form.
type eventWait struct {
	through znode.Zxid // the latest transaction whose events are awaited; 0 unless hurryEvents runs
	results []heldResult
	bytes   int // of results
}

// A heldResult follows the events of its transaction, and precedes later ones.
type heldResult struct {
	zxid  znode.Zxid
	frame []byte
}

// awaitsEvents reports whether c has postponed events up to zxid. If so, it gives c extra turns until
// they are sent. The caller holds c.mu.
func (c *conn) awaitsEvents(zxid znode.Zxid) bool {
	if c.nextPostponed() > zxid {
		return false
	}
	if c.eventWait.through == 0 {
		go c.hurryEvents()
	}
	c.eventWait.through = max(c.eventWait.through, zxid)
	return true
}

// hurryEvents sends the awaited events and the responses behind them. Connections take turns, because
// Apply waits for all that hold the state lock.
func (c *conn) hurryEvents() {
	urgent := c.watches.backlog.urgent
	for done := false; !done; {
		urgent <- struct{}{}
		c.replica.read(func(*store) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.appendSomePostponed()
			c.respondReady(true)
			c.capacity.Broadcast()
			done = c.closing || c.nextPostponed() > c.eventWait.through
			if done {
				c.eventWait.through = 0
			}
		})
		<-urgent
		c.wakeWriter()
	}
}

// holdResult takes back the result at c.out[mark:] if events must precede it. The caller holds the
// state lock and c.mu.
func (c *conn) holdResult(mark int) {
	zxid := c.replica.locked().Zxid()
	if !c.awaitsEvents(zxid) {
		return
	}
	w := &c.eventWait
	w.results = append(w.results, heldResult{zxid, bytes.Clone(c.out[mark:])})
	w.bytes += len(c.out) - mark
	c.out = c.out[:mark]
}

// releaseResults appends the results that precede the events of transaction next. The caller holds c.mu.
func (c *conn) releaseResults(next znode.Zxid) {
	w := &c.eventWait
	for len(w.results) > 0 && w.results[0].zxid < next && !c.closing {
		c.out = append(c.out, w.results[0].frame...)
		w.bytes -= len(w.results[0].frame)
		w.results[0] = heldResult{}
		w.results = w.results[1:]
	}
}

// flushResults appends all held results before the state closes c, after which the client may be
// unable to ask for them. The caller holds the state lock.
func (c *conn) flushResults() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.eventWait.results) > 0 && !c.closing && c.appendSomePostponed() {
	}
}
