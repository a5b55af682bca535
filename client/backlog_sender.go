package client

import (
	"reflect"
	"slices"
	"sync"
)

// A backlogSender is a goroutine that drains the backlogs of persistent watches into their
// channels, so that a slow consumer blocks neither other watches nor the connection. Senders run
// only while events are queued. Each serves at most senderWatchesMax watches, because every send
// selects on the channels of all of the sender's watches.
type backlogSender struct {
	client *core
	wake   chan struct{} // signaled when a watch is added or needs to be rechecked
	round  sync.Cond     // broadcast after each pass over the watches; uses Client.mu

	// owned by the sender's goroutine
	ready []*PersistentWatch   // watches with an event to send
	cases []reflect.SelectCase // one per watch in ready, in order, plus one for wake
	moved *PersistentWatch     // watch whose offered event was sent but is still in its backlog

	watches []*PersistentWatch // guarded by Client.mu
}

// signal makes the sender check its watches again.
func (p *backlogSender) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// serve assigns a backlogged watch to a sender, starting one if necessary. The caller must hold mu.
func (b *backlogs) serve(w *PersistentWatch) {
	i := slices.IndexFunc(b.senders, func(p *backlogSender) bool { return len(p.watches) < senderWatchesMax })
	if i < 0 {
		i = len(b.senders)
		p := &backlogSender{client: w.client, wake: make(chan struct{}, 1), round: sync.Cond{L: &w.client.mu}}
		b.senders = append(b.senders, p)
		b.sending.Go(p.run)
	}
	w.sender = b.senders[i]
	w.sender.watches = append(w.sender.watches, w)
	w.sender.signal()
}

func (p *backlogSender) run() {
	for p.next() {
		p.send()
	}
}

// next removes the event that was just sent from its backlog, and prepares the next event of each
// watch. It reports false if all backlogs are empty, in which case the sender's goroutine exits.
func (p *backlogSender) next() bool {
	c := p.client
	c.mu.Lock()
	defer c.mu.Unlock()
	defer p.round.Broadcast()
	if w := p.moved; w != nil {
		w.mark(&w.offered)
		w.shift()
		p.moved = nil
	}
	p.watches = slices.DeleteFunc(p.watches, func(w *PersistentWatch) bool { return !w.offer() })
	if len(p.watches) == 0 {
		c.backlogs.senders = slices.DeleteFunc(c.backlogs.senders, func(other *backlogSender) bool { return other == p })
		return false
	}
	clear(p.ready)
	p.ready = append(p.ready[:0], p.watches...)
	return true
}

// send blocks until one watch's prepared event can be sent or the sender is signaled.
func (p *backlogSender) send() {
	if len(p.ready) == 1 { // the usual case, without reflection
		select {
		case p.ready[0].events <- p.ready[0].offered:
			p.moved = p.ready[0]
		case <-p.wake:
		}
		return
	}
	clear(p.cases)
	p.cases = p.cases[:0]
	for _, w := range p.ready {
		p.cases = append(p.cases, reflect.SelectCase{
			Dir: reflect.SelectSend, Chan: reflect.ValueOf(w.events), Send: reflect.ValueOf(&w.offered).Elem(),
		})
	}
	p.cases = append(p.cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(p.wake)})
	if i, _, _ := reflect.Select(p.cases); i < len(p.ready) {
		p.moved = p.ready[i]
	}
}

// stopSenders discards all backlogs and waits for the sender goroutines to exit. It is called after
// the session has ended permanently, so no more events can arrive.
func (c *core) stopSenders() {
	c.mu.Lock()
	for _, p := range c.backlogs.senders {
		for _, w := range p.watches {
			w.drop()
		}
	}
	c.mu.Unlock()
	c.backlogs.sending.Wait()
}
