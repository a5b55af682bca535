package session

// Belief tracks how long a client can rely on its session: the session cannot time out before
// ValidUntil. It implements the client side of the rules in the package documentation. The zero
// value represents a session that is not yet open, and each session needs its own Belief. Times are
// on the client's monotonic clock. No method allocates.
type Belief struct {
	timeoutMS  int64
	attempt    Attempt // the current connection's attempt number; 0 if none
	welcomed   bool    // attempt has attached the session
	helloAt    Mono    // when attempt was first sent
	validUntil Mono
	valid      bool // validUntil is set

	// marks is a ring buffer of the times at which outstanding requests were first sent, oldest
	// first. Not every request gets a mark. A request sent shortly after the newest mark uses that
	// mark's time, which is earlier and therefore safe.
	marks [marksMax]mark
	head  int
	count int
	sent  uint64 // the highest request number sent
}

type mark struct {
	request uint64
	at      Mono
}

// Begin starts an attempt to open or attach the session on a new connection and returns its number,
// starting at 1. Responses on older connections are then ignored, because the session may already
// be attached elsewhere.
func (b *Belief) Begin(now Mono) Attempt {
	b.attempt++
	b.welcomed, b.helloAt = false, now
	return b.attempt
}

// Welcomed records that attempt a attached the session, with the timeout granted when it was
// opened. If a is not the current attempt, it changes nothing and reports false.
func (b *Belief) Welcomed(a Attempt, timeoutMS int64) bool {
	if a != b.attempt || a == 0 {
		return false
	}
	b.welcomed, b.timeoutMS = true, timeoutMS
	b.answeredFrom(b.helloAt)
	return true
}

// Sent records that a request is being sent on the current connection. Request numbers increase
// across all of a session's connections. A resent request keeps its number, and thus the time at
// which it was first sent. A request may be given a new number only when it is resent on a new
// connection. When several requests share one write, read the clock once, before the write.
func (b *Belief) Sent(request uint64, now Mono) {
	if request <= b.sent {
		return
	}
	b.sent = request
	if b.count > 0 {
		newest := &b.marks[(b.head+b.count-1)%marksMax]
		newest.at = min(newest.at, now) // callers may have read the clock out of order
		if now-newest.at <= Mono(b.timeoutMS/marksMax) {
			return // the newest mark is recent enough
		}
	}
	if b.count == marksMax {
		b.dropMark() // a response to the oldest mark could no longer extend validity
	}
	b.marks[(b.head+b.count)%marksMax] = mark{request, now}
	b.count++
}

// Answered records a response to a request on the connection of attempt a. It is ignored unless
// that is the current connection and the session is attached to it. Validity is measured from when
// the request was first sent, not from when the response arrived.
func (b *Belief) Answered(a Attempt, request uint64) {
	if a != b.attempt || !b.welcomed || request > b.sent {
		return
	}
	for b.count > 1 && b.marks[(b.head+1)%marksMax].request <= request {
		b.dropMark()
	}
	if b.count > 0 && b.marks[b.head].request <= request {
		b.answeredFrom(b.marks[b.head].at)
	}
}

// Ended records that the server reported the session's end or that the client closed it.
func (b *Belief) Ended() { *b = Belief{attempt: b.attempt + 1} }

// Valid reports whether the session is guaranteed not to have timed out at now.
func (b *Belief) Valid(now Mono) bool { return b.valid && now < b.validUntil }

// ValidUntil returns the earliest time at which the session could time out: the first send time of
// the newest request that got a response, plus the timeout, minus the clock drift margin. The time
// never decreases. ValidUntil reports false if there has been no response yet.
func (b *Belief) ValidUntil() (Mono, bool) { return b.validUntil, b.valid }

// Attempt returns the current connection's attempt number, or 0 if there is none.
func (b *Belief) Attempt() Attempt { return b.attempt }

func (b *Belief) answeredFrom(sentAt Mono) {
	if until := sentAt + shortened(b.timeoutMS); !b.valid || until > b.validUntil {
		b.validUntil, b.valid = until, true
	}
}

func (b *Belief) dropMark() {
	b.head = (b.head + 1) % marksMax
	b.count--
}
