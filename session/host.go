package session

// Host is a server's view of its lease and its attached sessions, for one run (boot) of the server.
// As the server applies log entries, it must report their effects to the Host in log order. Times
// are on the server's monotonic clock.
type Host struct {
	server Server
	boot   Boot

	sessions map[ID]*hosted
	silence  silence // sessions whose expiry has not been proposed

	beats      beats
	coverUntil Mono // lease coverage from the newest applied Beat ends at this time
	covered    bool // coverUntil is set

	tickedAt  Mono
	ticked    bool
	resumedAt Mono // when the server's latest pause ended; see CheckStall
	freshAt   Mono // timeouts start no earlier than this
	fresh     bool

	uncoveredAt Mono // time of the last Tick without lease coverage
	uncovered   bool // uncoveredAt is set
	lapsed      Mono // total time without lease coverage
}

// hosted is a session attached to this server.
type hosted struct {
	id        ID
	attempt   Attempt
	timeoutMS int64
	heardAt   Mono
	lapsed    Mono // Host.lapsed at heardAt
	expiring  bool // expiry has been proposed, so it gets no more replies
	outlasts  bool // time without a lease does not count toward the timeout
	due       Mono // next timeout check; never later than the actual timeout
	slot      int  // index in silence, or -1
}

// NewHost returns the view of a server that has just started as boot b. It has no lease and no
// sessions.
func NewHost(s Server, b Boot) *Host {
	return &Host{server: s, boot: b, sessions: map[ID]*hosted{}}
}

// Len returns the number of sessions attached here, as of the entries that this server has applied.
func (h *Host) Len() int { return len(h.sessions) }

// Beat allocates the next Beat number, starting at 1, and records now as its proposal time. A
// reproposed Beat keeps its number and thus its original time.
func (h *Host) Beat(now Mono) uint64 { return h.beats.propose(now) }

// BeatDue reports whether to propose a Beat: there are sessions or lowDisk is true, and no Beat was
// proposed in the last BeatEveryMS.
func (h *Host) BeatDue(now Mono, lowDisk bool) bool {
	return (lowDisk || len(h.sessions) > 0) && h.beats.dueAt(now)
}

// BeatApplied records that a Beat from this boot was applied locally.
func (h *Host) BeatApplied(number uint64) {
	at, ok := h.beats.apply(number)
	if ok {
		h.coverUntil, h.covered = at+shortened(LeaseMS), true
	}
}

// Covered reports whether the lease is guaranteed to be live: less than one lease, minus the clock
// drift margin, has elapsed since the newest applied Beat was proposed. The server must not reply
// to a request that arrives while the lease is not covered.
func (h *Host) Covered(now Mono) bool { return h.covered && now < h.coverUntil }

// Attached records that an applied Open or Attach attached the session to this server as attempt a.
// heardAt is when the client's request to open or attach arrived. If no client is waiting for the
// result, heardAt is the current time. Every attachment must be recorded, because only this server
// can expire the session when it times out. Repeated calls for the same attempt have no effect.
func (h *Host) Attached(id ID, a Attempt, timeoutMS int64, heardAt Mono) {
	s := h.sessions[id]
	if s != nil && a <= s.attempt {
		return
	}
	if s != nil {
		h.silence.remove(s)
	}
	s = &hosted{id: id, attempt: a, timeoutMS: timeoutMS, heardAt: heardAt, lapsed: h.lapsed, due: heardAt + Mono(timeoutMS)}
	h.sessions[id] = s
	h.silence.push(s)
}

// Outlast exempts a session from timing out while this server's lease is not covered (see
// [Host.Covered]): such time no longer counts toward the session's timeout. The exemption lasts
// while the session is attached by attempt a. It can only delay expiry.
func (h *Host) Outlast(id ID, a Attempt) {
	if s := h.sessions[id]; s != nil && s.attempt == a {
		s.outlasts = true
	}
}

// Detached records that the session has ended or attached elsewhere. It does nothing if the session
// was not attached here.
func (h *Host) Detached(id ID) {
	if s := h.sessions[id]; s != nil {
		h.silence.remove(s)
		delete(h.sessions, id)
	}
}

// LeaseEnded records that this server's lease has ended on the cluster clock, detaching its
// sessions. It must be called even if a newer Beat follows immediately.
func (h *Host) LeaseEnded() {
	clear(h.sessions)
	h.silence.clear()
	h.covered = false
}

// Hear records a request from the session on the connection of attempt a, and reports whether the
// server may reply. The server may reply if the session is attached here by attempt a, its expiry
// has not been proposed, and the lease is covered. Otherwise the request must not be executed, and
// the client must reattach. The caller must read now from the clock after the request has arrived.
func (h *Host) Hear(id ID, a Attempt, now Mono) bool {
	s := h.sessions[id]
	if s == nil || s.attempt != a || s.expiring {
		return false
	}
	// Recording the heartbeat is safe even without lease coverage, because it can only delay
	// expiry.
	s.heardAt, s.lapsed = max(s.heardAt, now), h.lapsed
	return h.Covered(now)
}

// Reconcile updates h after a snapshot with table t is installed in place of log entries. Sessions
// still attached here by the same attempt keep their running timeouts; timeouts for the others
// start at now.
func (h *Host) Reconcile(t *Table, now Mono) {
	before := h.sessions
	h.sessions = make(map[ID]*hosted, len(before))
	h.silence.clear()
	t.AttachedTo(h.server, h.boot, func(i Info) {
		if s := before[i.ID]; s != nil && s.attempt == i.Attempt {
			h.sessions[i.ID] = s
			if !s.expiring {
				h.silence.push(s)
			}
			return
		}
		h.Attached(i.ID, i.Attempt, i.TimeoutMS, now)
	})
	r := t.servers[h.server]
	switch {
	case r == nil || r.boot != h.boot:
	case r.live:
		h.BeatApplied(r.beats)
	default:
		h.covered = false
	}
}
