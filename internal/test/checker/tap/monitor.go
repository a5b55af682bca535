package tap

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// cut is the place at which a connection breaks.
type cut string

const (
	betweenFrames     cut = "between frames"
	insideResponse    cut = "inside a response"
	insideTransaction cut = "between events of one transaction"
	insideRequest     cut = "inside a request"
)

var cuts = []cut{betweenFrames, insideResponse, insideTransaction, insideRequest}

// Monitor checks the frame order on connections, and cuts them. It is safe for concurrent use.
type Monitor struct {
	mu        sync.Mutex
	random    *rand.Rand
	lifetime  int
	cuts      map[cut]int
	violation error
}

// NewMonitor returns a monitor that cuts each connection after up to lifetime frames, or never if
// lifetime is 0.
func NewMonitor(seed uint64, lifetime int) *Monitor {
	return &Monitor{random: rand.New(rand.NewPCG(seed, 0)), lifetime: lifetime, cuts: map[cut]int{}}
}

// Err returns the first violation: an event that was sent after a response that showed its change,
// or after the event of a later transaction.
func (m *Monitor) Err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.violation
}

// String counts the cuts.
func (m *Monitor) String() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return fmt.Sprint("cuts: ", m.cuts)
}

// Wrap returns conn under the monitor.
func (m *Monitor) Wrap(conn net.Conn) net.Conn {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := &monitored{Monitor: m, conn: conn, replaying: map[wire.WatchID]wire.Xid{}}
	if m.lifetime > 0 {
		c.plan, c.left = cuts[m.random.IntN(len(cuts))], m.random.IntN(m.lifetime)
	}
	return Wrap(conn, Requests(c.request), Responses(c.response))
}

// monitored is one connection. Monitor.mu guards its fields.
type monitored struct {
	*Monitor
	conn   net.Conn
	plan   cut
	left   int // frames before the cut is due
	broken bool

	// replaying holds the newest unanswered request that restores each watch; one-shot watches
	// share ID 0. Until the response, a watch receives past events.
	replaying        map[wire.WatchID]wire.Xid
	responded, fired znode.Zxid // the newest of a response, and of an event other than a gap
	gap              znode.Zxid // the newest of a gap
}

func (c *monitored) request(r *wire.Request, frame []byte) []byte {
	c.mu.Lock()
	switch r.Kind {
	case wire.SetWatches:
		c.replaying[0] = r.Xid
	case wire.AddWatches:
		for _, spec := range r.WatchList {
			c.replaying[spec.ID] = r.Xid
		}
	}
	due := c.due(insideRequest)
	c.mu.Unlock()
	if due {
		_, _ = c.conn.Write(frame[:len(frame)/2]) // the client's own write reports the failure
		_ = c.conn.Close()
	}
	return frame
}

func (c *monitored) response(f *wire.ServerFrame, frame []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left--
	switch {
	case c.broken: // frames that were already buffered
		return nil
	case c.due(betweenFrames), f.Kind == wire.EventFrame && f.Zxid == c.fired && c.due(insideTransaction):
		_ = c.conn.Close()
		return nil
	case c.due(insideResponse):
		_ = c.conn.Close()
		return frame[:len(frame)/2]
	}
	c.check(f)
	return frame
}

// due reports whether the connection breaks now, at the given place.
func (c *monitored) due(place cut) bool {
	if c.broken || c.plan != place || c.left > 0 {
		return false
	}
	c.broken = true
	c.cuts[place]++
	return true
}

func (c *monitored) check(f *wire.ServerFrame) {
	if f.Kind != wire.EventFrame {
		for id, xid := range c.replaying {
			if xid == f.Xid {
				delete(c.replaying, id)
			}
		}
		c.responded = max(c.responded, f.Zxid)
		return
	}
	e := &f.Event
	if _, past := c.replaying[e.Watch]; past || c.violation != nil {
		return
	}
	// After a snapshot, gaps precede the one-shot events that they span: see watch.Table.Resync.
	fired := c.fired
	if e.Watch != 0 {
		fired = max(fired, c.gap)
	}
	if e.Zxid <= c.responded {
		c.violation = fmt.Errorf("%v %s at %v was sent after a response at %v", e.Type, e.Path, e.Zxid, c.responded)
	} else if e.Zxid < fired {
		c.violation = fmt.Errorf("%v %s at %v was sent after an event at %v", e.Type, e.Path, e.Zxid, fired)
	}
	if e.Type == wire.EventGap {
		c.gap = max(c.gap, e.Zxid)
	} else {
		c.fired = max(c.fired, e.Zxid)
	}
}
