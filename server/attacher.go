package server

import (
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/native"
	"github.com/coxswain-io/coxswain/server/internal/lease"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
)

// attacher proposes the commands that open and attach sessions.
type attacher struct {
	*env
	proposer  *proposer.Proposer[waiter]
	lease     *lease.Lease
	resources *resources

	opens   atomic.Uint64 // sessions opened in this boot
	attempt atomic.Uint64 // the latest result of nextAttempt
}

// propose proposes the Open or Attach for c's Hello. It returns false if too many are pending.
func (a *attacher) propose(c *conn) bool {
	return a.proposer.AddHandshake(func(b *batch) {
		// Attaching requires a live server lease. A server without sessions does not renew its
		// lease, so propose a renewal first if one is due.
		number, due := a.lease.BeatFirst(a.now())
		if due {
			b.Commands.Beat(number, a.resources.blocksWrites())
		}
		if h := &c.hello; h.SessionID == 0 {
			rand.Read(h.Password[:])  // never fails
			var secret session.Secret // zero selects the derived password
			if !c.policy.derivesPasswords {
				secret = native.SecretOf(h.Password)
			}
			b.Commands.Open(a.opens.Add(1), secret, h.TimeoutMS, h.Name, c.principal.Identity())
		} else {
			name := ""
			if hasDerivedPassword(h) {
				name = h.Name
			}
			b.Commands.Attach(h.SessionID, native.SecretOf(h.Password), h.Attempt, c.principal.Identity(), name)
		}
		b.Await(&c.writer, waiter{conn: c, hello: true})
	})
}

// nextAttempt returns a unique attempt number for a client that supplies none. Without a quorum a
// client tries many servers, and its last attempt must get the highest number. The numbers
// therefore follow the wall clock, which is comparable across servers. If clock skew makes a number
// too low, [conn.retryAttach] tries again with a higher one.
func (a *attacher) nextAttempt(st *store, id session.ID) session.Attempt {
	known, _ := st.Sessions().Get(id)
	for {
		last := a.attempt.Load()
		next := max(uint64(time.Now().UnixMilli()), uint64(known.Attempt)+1, last+1)
		if a.attempt.CompareAndSwap(last, next) {
			return session.Attempt(next)
		}
	}
}
