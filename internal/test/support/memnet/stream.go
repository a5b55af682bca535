package memnet

import (
	"sync"
	"time"
)

// segmentBytes is the unit in which connections take turns on a path with limited bandwidth.
const segmentBytes = 16 << 10

// A stream is one direction of a connection. The network's mutex guards it.
type stream struct {
	net     *Network
	link    *link
	route   *route
	reverse *stream
	changed sync.Cond

	unsent       []chunk // waiting for bandwidth
	transmitting bool    // a segment is using the route's bandwidth
	inFlight     []chunk // in order of arrival
	arrived      [][]byte
	unread       int // bytes in all of the above

	shut      bool // the sender has closed the stream
	finished  bool // the FIN has arrived
	abandoned bool // the receiver has closed the connection
	broken    bool // the connection was reset
}

// A chunk is data, a FIN or an RST.
type chunk struct {
	data     []byte
	fin, rst bool
	due      time.Time
}

func newStream(n *Network, l *link, r *route) *stream {
	s := &stream{net: n, link: l, route: r}
	s.changed.L = &n.mu
	return s
}

func (s *stream) send(c chunk) {
	if s.broken {
		return
	}
	s.unread += len(c.data)
	if last := len(s.unsent) - 1; last >= 0 && c.data != nil {
		// Merge writes, so that segments are full.
		s.unsent[last].data = append(s.unsent[last].data, c.data...)
	} else {
		s.unsent = append(s.unsent, c)
	}
	s.transmit()
}

// discardPending drops the chunks that a real sender would still hold in its buffer: those that are
// unsent and, on a stalled path, those in flight.
func (s *stream) discardPending() {
	s.unsent = nil
	if s.route.stalled {
		s.inFlight = nil
	}
}

// transmit puts unsent chunks in flight, as fast as the route's bandwidth allows.
func (s *stream) transmit() {
	for r := s.route; len(s.unsent) > 0 && !s.transmitting && !r.stalled; {
		c := s.unsent[0]
		if r.bandwidth > 0 && len(c.data) > segmentBytes {
			c.data, s.unsent[0].data = c.data[:segmentBytes], c.data[segmentBytes:]
		} else {
			s.unsent = s.unsent[1:]
		}
		if r.bandwidth == 0 {
			s.launch(c)
			continue
		}
		wait := max(0, time.Until(r.busyUntil)) + time.Duration(len(c.data))*time.Second/time.Duration(r.bandwidth)
		r.busyUntil, s.transmitting = time.Now().Add(wait), true
		s.net.after(wait, func() {
			s.transmitting = false
			if !s.broken {
				s.launch(c)
				s.transmit()
			}
		})
	}
}

// launch puts c in flight. If an earlier chunk is due later, c arrives with it.
func (s *stream) launch(c chunk) {
	delay := s.net.drawDelay(s.route)
	c.due = time.Now().Add(delay)
	s.inFlight = append(s.inFlight, c)
	if delay == 0 {
		s.deliver()
	} else {
		s.net.after(delay, s.deliver)
	}
}

// deliver hands the chunks that are due to the receiver.
func (s *stream) deliver() {
	for now := time.Now(); len(s.inFlight) > 0 && !s.route.stalled && !s.inFlight[0].due.After(now); {
		c := s.inFlight[0]
		s.inFlight = s.inFlight[1:]
		if observe := s.net.cfg.Arrived; observe != nil {
			observe(s.link.number, s == s.link.up, c.data)
		}
		switch {
		case c.rst:
			s.net.reset(s.link)
		case c.fin:
			s.finished = true
		case s.abandoned:
			s.reverse.send(chunk{rst: true})
		default:
			s.arrived = append(s.arrived, c.data)
		}
		s.changed.Broadcast()
	}
}

// take moves arrived bytes to p and returns their number.
func (s *stream) take(p []byte) (n int) {
	for n < len(p) && len(s.arrived) > 0 {
		copied := copy(p[n:], s.arrived[0])
		n += copied
		s.arrived[0] = s.arrived[0][copied:]
		if len(s.arrived[0]) == 0 {
			s.arrived = s.arrived[1:]
		}
	}
	s.unread -= n
	s.changed.Broadcast()
	return n
}
