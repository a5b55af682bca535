package transport

import (
	"net"
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// dataLane sends log entries to one member. It has its own connection and goroutine, so that
// heartbeats and votes never queue behind entries.
type dataLane struct {
	lane lane          // owned by run
	wake chan struct{} // capacity 1: write the queue, or a keep-alive if it is empty

	mu       sync.Mutex
	conn     net.Conn            // lane's connection, or nil
	queue    raftpb.MessageBatch // not yet written
	proposed int                 // bytes of forwarded proposals in queue
	forwards bool                // proposals have been written to conn
	reset    bool                // discardProposals has closed conn; see enqueue
	window   window
	probed   time.Time // when congested last returned false to let an append through
}

// carriesEntries reports whether m belongs on the data lane.
func carriesEntries(m *raftpb.Message) bool {
	return m.Type == raftpb.Replicate || m.Type == raftpb.Propose
}

// enqueue queues m, a message of batch, without blocking. pause reports that the leader should stop
// streaming entries to this member; see window.admit. delayed is true for the first append that has
// to wait for a new connection because discardProposals closed the old one.
func (d *dataLane) enqueue(batch raftpb.MessageBatch, m raftpb.Message, now time.Time) (pause, delayed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	queue := d.queue.Requests
	switch {
	case m.Type == raftpb.Replicate:
		pause = d.window.admit(&m, now)
		delayed = d.reset
		d.reset = false
		if n := len(queue) - 1; n >= 0 && len(queue[n].Entries) == 0 {
			queue = queue[:n] // drop the queued empty append, which m supersedes
		}
	case d.proposed >= windowBytes:
		return false, false // too many proposals are queued; drop this one, which its sender retries
	default:
		d.proposed += m.SizeUpperLimit()
	}
	batch.Requests = append(queue, m)
	d.queue = batch
	return pause, delayed
}

// respond records the member's response to an append.
func (d *dataLane) respond(m *raftpb.Message) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.window.respond(m, time.Now()) {
		d.queue.Requests = slices.DeleteFunc(d.queue.Requests, func(m raftpb.Message) bool {
			return m.Type == raftpb.Replicate
		})
	}
}

// congested reports whether entries cannot be sent now, because the flow control window is full or
// the lane is disconnected. The leader then need not read its log for this member. Once per
// probeEvery it returns false anyway, so that an append can detect lost entries or reconnect the
// lane.
func (d *dataLane) congested() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	down := d.conn == nil
	if (down || d.window.draining) && time.Since(d.probed) >= probeEvery {
		d.probed = time.Now()
		return false
	}
	return down || d.window.draining && len(d.window.inFlight) > 0
}

func (d *dataLane) setConn(conn net.Conn, _ error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.forwards = false
	d.conn = conn
	if conn == nil {
		d.window = window{}
	} else {
		d.reset = false
	}
}

// interrupt closes the connection. The data lane tolerates long stalls and so cannot detect an
// outage itself. interrupt is therefore called when the control lane disconnects, and by
// [Transport.Reconnect].
func (d *dataLane) interrupt() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.conn != nil {
		abort(d.conn)
	}
}

// discardProposals replaces the connection if it may hold unsent proposals.
func (d *dataLane) discardProposals() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.conn != nil && d.forwards {
		abort(d.conn)
		d.reset = true
		signal(d.wake)
	}
}

// dropUnwanted removes the proposals that must no longer be sent. It runs right before each write,
// because connecting and earlier writes can take seconds.
func (d *dataLane) dropUnwanted(messages []raftpb.Message) []raftpb.Message {
	if !slices.ContainsFunc(messages, func(m raftpb.Message) bool { return m.Type == raftpb.Propose }) {
		return messages
	}
	d.mu.Lock()
	d.forwards = true
	d.mu.Unlock()
	var wanted []raftpb.Message
	for _, m := range messages {
		if m.Type == raftpb.Propose {
			m.Entries = slices.DeleteFunc(slices.Clone(m.Entries), func(e raftpb.Entry) bool {
				return !d.lane.t.cfg.MayForward(m.To, &e)
			})
		}
		if m.Type != raftpb.Propose || len(m.Entries) > 0 {
			wanted = append(wanted, m)
		}
	}
	return wanted
}

// run writes the queue until the lane's context is cancelled.
func (d *dataLane) run() {
	defer d.lane.disconnect()
	var spare []raftpb.Message
	var wrote time.Time
	for {
		select {
		case <-d.wake:
		case <-d.lane.ctx.Done():
			return
		}
		d.mu.Lock()
		batch, reset := d.queue, d.reset
		d.queue.Requests, d.proposed = spare[:0], 0
		d.mu.Unlock()
		spare = batch.Requests
		if reset {
			d.lane.pause = 0 // reconnect at once: this side closed the connection
		} else if len(spare) == 0 && time.Since(wrote) < probeEvery/2 {
			continue
		}
		wrote = time.Now()
		if !d.write(batch) {
			d.setConn(nil, ErrDisconnected)
		}
		clear(spare)
	}
}

// write splits batch into frames of about dataFrameBytes, so that the member can store and
// acknowledge the first entries while the rest is in transit.
func (d *dataLane) write(batch raftpb.MessageBatch) bool {
	if len(batch.Requests) == 0 {
		return d.lane.send(keepAlive)
	}
	for rest := batch.Requests; len(rest) > 0; {
		n := 0
		for size := 0; n < len(rest) && size < dataFrameBytes; n++ {
			size += rest[n].SizeUpperLimit()
		}
		batch.Requests, rest = rest[:n], rest[n:]
		if !d.lane.send(batch) {
			return false
		}
	}
	return true
}
