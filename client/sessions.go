package client

import (
	"context"
	"iter"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

// A SessionEntry describes a session listed by [Client.Sessions].
type SessionEntry struct {
	ID         SessionID
	Name       string // client-supplied and untrusted
	Server     uint64 // ID of the current or most recent server
	Attached   bool
	Timeout    time.Duration
	Left       time.Duration // time until expiry on the service's clock; 0 while attached
	Ephemerals int64         // number of ephemeral nodes owned
	Writes     uint64        // number of writes made
	User       string        // empty if anonymous
	Namespace  string        // namespace that the session is charged to, if any
}

// Sessions returns an iterator over the cluster's sessions in ID order, which is creation order.
// Pages are fetched on demand, so concurrently opened or closed sessions may or may not appear.
// Each iteration starts a new listing and stops after yielding an error.
//
// If the cluster requires login, only administrators see other users' sessions. A namespace's
// sessions are an exception: a client sees them if and only if it may read the namespace's root.
func (c *Client) Sessions(ctx context.Context, opts ...ReadOption) iter.Seq2[SessionEntry, error] {
	return c.SessionsAfter(ctx, 0, opts...)
}

// SessionsAfter is like [Client.Sessions] but starts after id.
func (c *Client) SessionsAfter(ctx context.Context, id SessionID, opts ...ReadOption) iter.Seq2[SessionEntry, error] {
	return func(yield func(SessionEntry, error) bool) {
		o := c.readOptions(opts)
		for after := id; ; {
			entries, more, err := c.sessionsPage(ctx, after, &o)
			if err != nil {
				yield(SessionEntry{}, err)
				return
			}
			for i := range entries {
				if !yield(entries[i], nil) {
					return
				}
				after = entries[i].ID
			}
			if !more {
				return
			}
		}
	}
}

func (c *Client) sessionsPage(ctx context.Context, after SessionID, o *readOptions) (entries []SessionEntry, more bool, err error) {
	const name = "sessions"
	if why := o.wrong(wire.Sessions); why != "" {
		return nil, false, &Error{Code: wire.CodeBadArguments, Op: name, Detail: why}
	}
	cl := c.newCall(&wire.Request{Kind: wire.Sessions, Level: o.level, AtLeast: o.atLeast, AfterID: after})
	if err := c.ask(ctx, cl, name, "", o); err != nil {
		return nil, false, err
	}
	more, err = wire.DecodeSessions(cl.Result, func(e wire.SessionEntry) {
		entries = append(entries, SessionEntry{
			ID: e.ID, Name: e.Name, Server: uint64(e.Server), Attached: e.Attached, Timeout: milliseconds(e.TimeoutMS),
			Left: milliseconds(e.LeftMS), Ephemerals: e.Ephemerals, Writes: uint64(e.LastSeq), User: e.User, Namespace: e.Namespace,
		})
	})
	if err == nil && more && len(entries) == 0 {
		err = errEmptyPage
	}
	return entries, more, c.decoded(cl, name, "", err)
}

// milliseconds converts n milliseconds to a Duration, saturating on overflow.
func milliseconds(n int64) time.Duration {
	const most = int64(1<<63-1) / int64(time.Millisecond)
	return time.Duration(min(n, most)) * time.Millisecond
}

// KillSession terminates another client's session and waits for its ephemeral nodes to be deleted.
// It is intended for operators. That client may act as if its session were alive until its next
// server contact or [SessionInfo].ValidUntil, so an immediate lock takeover must rely on fencing
// ([IfCzxid]).
//
// It can fail with [ErrNoSession], or [ErrBadArguments] for the caller's own session (use
// [Client.Close]). See [Client.Create] for write semantics.
func (c *Client) KillSession(ctx context.Context, id SessionID) error {
	const name = "kill session"
	cl := c.newCall(&wire.Request{Kind: wire.KillSession, Target: id})
	if err := c.ask(ctx, cl, name, "", &readOptions{}); err != nil {
		if e, ok := err.(*Error); ok && e.Path == "" {
			e.about = "session " + id.String()
		}
		return err
	}
	return c.decoded(cl, name, "", wire.DecodeEmpty(cl.Result))
}
