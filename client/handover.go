package client

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"time"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// ErrHandedOver means that the session has been or is being transferred to another process. It also
// matches [ErrClosed].
var ErrHandedOver error = handedOver{}

type handedOver struct{}

func (handedOver) Error() string        { return "the session was handed over" }
func (handedOver) Is(target error) bool { return target == ErrClosed }

// A Handover is a token that lets another process resume a session through [Config].Handover. The
// zero value means no session.
//
// Its text form ([Handover.MarshalText]) grants control of the session and must be kept secret. It
// is redacted by fmt, even when nested, and by slog when logged directly, but not by encoders such
// as encoding/json.
type Handover struct {
	id       session.ID
	secret   secret
	timeout  time.Duration
	attempt  session.Attempt // latest attach attempt
	lastZxid Zxid
	lastSeq  session.Seq // sequence number of the last write; no writes are outstanding
}

// handoverFieldBytes is the length of the fields of a Handover's token.
const handoverFieldBytes = 5*8 + wire.PasswordBytes

// ParseHandover parses the output of [Handover.MarshalText]. Errors wrap [ErrBadToken].
func ParseHandover(text string) (Handover, error) {
	var h Handover
	err := h.UnmarshalText([]byte(text))
	return h, err
}

// IsZero reports whether the token is empty.
func (h Handover) IsZero() bool { return h.id == 0 }

// Session returns the transferred session's ID.
func (h Handover) Session() SessionID { return h.id }

// Timeout returns the session timeout. The handover must complete within this time of the session's
// last contact with the service.
func (h Handover) Timeout() time.Duration { return h.timeout }

// String returns only the session ID.
func (h Handover) String() string { return "session " + h.id.String() }

// Format prints only the session ID, regardless of verb.
func (h Handover) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, h.String()) }

// LogValue redacts the secret, which slog handlers would otherwise marshal.
func (h Handover) LogValue() slog.Value { return slog.StringValue(h.String()) }

// MarshalText encodes the token, including its secret.
func (h Handover) MarshalText() ([]byte, error) {
	b := make([]byte, 0, handoverFieldBytes)
	for _, field := range [...]uint64{
		uint64(h.id), uint64(h.timeout.Milliseconds()), uint64(h.attempt), uint64(h.lastZxid), uint64(h.lastSeq),
	} {
		b = binary.BigEndian.AppendUint64(b, field)
	}
	password := h.secret.password()
	return seal(handoverToken, append(b, password[:]...)), nil
}

// UnmarshalText parses the output of [Handover.MarshalText]. Errors wrap [ErrBadToken].
func (h *Handover) UnmarshalText(text []byte) error {
	b, err := unseal(handoverToken, text, handoverFieldBytes)
	if err != nil {
		return fmt.Errorf("handover token: %w", err)
	}
	next := func() (field uint64) {
		field, b = binary.BigEndian.Uint64(b), b[8:]
		return field
	}
	read := Handover{id: session.ID(next())}
	timeoutMS := next()
	// Clamp the timeout so that the conversion cannot overflow.
	read.timeout = time.Duration(min(timeoutMS, session.MaxTimeoutMS+1)) * time.Millisecond
	read.attempt, read.lastZxid, read.lastSeq = session.Attempt(next()), Zxid(next()), session.Seq(next())
	read.secret = secretOf(wire.Password(b))
	if read.id == 0 || read.timeout < time.Millisecond || read.timeout > session.MaxTimeoutMS*time.Millisecond {
		return fmt.Errorf("handover token: %w: session %v, timeout %v", ErrBadToken, read.id, read.timeout)
	}
	*h = read
	return nil
}

// anySeq is the lastSeq of a [Handover.Lasting] token, whose last sequence number is unknown.
const anySeq = ^session.Seq(0)

// Lasting returns a reusable token for a session that is not tied to one process. Any number of
// processes may resume the session in turn, each leaving it with [Client.Detach]. Resuming the
// session terminates any client that is still attached to it; [NotApplied] reports which of that
// client's failed calls are safe to retry. Only calls keep the session alive, so it expires once no
// process has made a call for the session timeout. The token does not record the last zxid seen, so
// a process may read older state than its predecessor did; see [AtLeast].
//
// If a client's server is partitioned from the cluster, the client learns up to three seconds late
// that another process has taken over the session. It may therefore overestimate the session's
// validity by up to three seconds. To avoid that, count the session timeout from the start of a
// successful [Client.Ping] instead.
func (h Handover) Lasting() Handover {
	h.attempt, h.lastZxid, h.lastSeq = 0, 0, anySeq
	return h
}

// Detach closes the client immediately but leaves its session open for another process; see
// [Handover.Lasting]. Ephemeral nodes remain unless the session times out. Pending calls fail, but
// their writes may still be applied until the next takeover.
func (c *Client) Detach() {
	c.mu.Lock()
	c.end(ErrHandedOver)
	c.mu.Unlock()
	c.stop()
}

// Export closes the client but preserves its session, ephemeral nodes and locks for another
// process, as in a restart or migration. It rejects new calls with [ErrHandedOver], drains pending
// calls and disconnects. The successor must [Dial] with the [Handover] within the session timeout.
//
// Watches terminate with [ErrHandedOver]; the successor can resume a persistent watch from its last
// position. Registered nodes remain and can be adopted by calling [Client.Register] with the same
// path.
//
// Only one process may use the token, though it may retry Dial. If two processes use it, the one
// that dials later, judged by each process's own clock, wins the session, and the other is
// permanently rejected. Within the same millisecond, either may win. If the loser has already
// written, its sequence numbers collide with the winner's, and responses could be matched to the
// wrong writes. The session then ends for both, and the winner gets [ErrSessionExpired]. For the
// same reason, the loser's writes are [Unknown] and [WriteOf] cannot identify them.
//
// If ctx is done before calls drain, Export returns a [WaitError] and the client remains usable. It
// can also fail with [ErrSessionExpired] or [ErrClosed].
func (c *Client) Export(ctx context.Context) (Handover, error) {
	const name = "export"
	// Replies arrive in request order, so this reply implies that all earlier calls are complete.
	cl := c.newCall(&wire.Request{Kind: wire.Sync})
	now := time.Now()
	c.mu.Lock()
	if c.status.exporting || c.status.closing {
		c.mu.Unlock()
		return Handover{}, ErrClosed
	}
	if c.registrations.inDoubt() { // the registrar could not end that doubt during an export
		c.mu.Unlock()
		return Handover{}, sessionEnd(&machine.End{State: machine.Expired, Detail: "its registrations are not restored yet"}, name, "")
	}
	err := c.begin(ctx, cl, name, "", now)
	c.setExporting(err == nil)
	c.mu.Unlock()
	if err == nil {
		err = c.await(ctx, cl, name, "")
	}

	c.mu.Lock()
	h := handoverOf(c.session.Takeover())
	switch {
	case err != nil:
	case c.status.closing:
		err = ErrClosed
	case h.IsZero():
		err = c.session.Ended()
	default:
		c.end(ErrHandedOver)
	}
	c.setExporting(err == nil)
	c.mu.Unlock()
	if err != nil {
		return Handover{}, explain(err, name, "", znode.Guard{})
	}
	c.recycle(cl)
	c.stop()
	return h, nil
}

// setExporting records whether the session is being handed over. The caller must hold mu.
func (c *core) setExporting(yes bool) {
	c.status.exporting = yes
	c.session.SetExporting(yes)
}

// handoverOf returns the token for a session; zero if none is open.
func handoverOf(t machine.Takeover) Handover {
	return Handover{t.ID, secretOf(t.Password), t.Timeout, t.Attempt, t.LastZxid, t.LastSeq}
}

// attemptJump is how many attach attempt numbers are set aside for each millisecond of wall-clock
// time. A process that takes over a session starts at a random number in the current millisecond's
// range, so a later takeover uses higher numbers. This matters because servers reject an attempt
// number below the latest they have seen. If a Dial attached the session but its Welcome was lost,
// a second Dial with the same token must still outnumber the first. At 2^20 per millisecond the
// numbers last until the year 2527.
const attemptJump = 1 << 20

// attemptBaseAt returns the base attempt number for a process that takes over a session at time
// now. newest is the highest attempt recorded in the token.
func attemptBaseAt(now time.Time, newest session.Attempt) session.Attempt {
	ofNow := session.Attempt(max(0, now.UnixMilli())) * attemptJump
	return max(newest, ofNow) + session.Attempt(rand.Uint64N(attemptJump))
}

// takeover returns the state needed to continue the session in h.
func (h Handover) takeover(now time.Time) (t machine.Takeover) {
	if !h.IsZero() {
		t = machine.Takeover{
			ID: h.id, Password: h.secret.password(), Timeout: h.timeout, Attempt: attemptBaseAt(now, h.attempt),
			LastZxid: h.lastZxid, LastSeq: h.lastSeq, Lasting: h.lastSeq == anySeq,
		}
		if t.Lasting {
			t.LastSeq = 0
		}
	}
	return t
}
