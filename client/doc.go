// Package client is the Go client for coxswain. A [Client] maintains one session and multiplexes
// any number of callers over a single connection.
//
//	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
//	defer stop()
//	c, err := client.Dial(ctx, client.Config{
//		Servers: []string{"10.0.0.1:7181", "10.0.0.2:7181", "10.0.0.3:7181"},
//	})
//	if err != nil {
//		return err
//	}
//	defer c.Close(ctx) // deletes the session's ephemeral nodes
//
// A context argument bounds only the call. The resulting session, watch or registration lasts until
// it is closed. Close works even if its context is already done, and then waits at most half a
// second.
//
// # Session states
//
//	Connecting ──▶ Connected ◀──▶ Suspended
//	    │             │ ▲             │
//	    │             ▼ │             ▼
//	    ├──────────▶ Renewing ◀───────┤     if safe, or with Config.Renew
//	    └──────┬───────┴──────┬───────┘
//	           ▼              ▼
//	        Closed         Expired          both final
//
// [Client.State] returns the current state and a channel that is closed when it changes.
//
//   - Connecting: [Dial] is waiting for a server to open the session.
//   - Suspended: the connection was lost. Calls block while the client tries each server. The
//     session is guaranteed to remain alive for [SessionInfo.ValidFor], after which
//     [Client.SessionContext] is canceled.
//   - Expired: the service terminated the session and deleted its ephemeral nodes.
//   - Renewing: the session expired, and the client is opening another; [Config].Renew says when
//     it does. [SessionInfo].Renewals counts expirations so that none goes unnoticed.
//   - Closed: the client was closed by [Client.Close], or [Client.Export] transferred its session
//     for use as [Config].Handover.
//
// When a session is renewed:
//
//   - Pending calls fail with [ErrSessionExpired] and are never replayed in the new session. For
//     writes already sent, the client looks up the outcome and returns the original result or a
//     [NotApplied] error. The outcome is [Unknown] only if the service has discarded the write's
//     result or no new session can be opened within 30 seconds.
//   - Calls made while Renewing wait for the new session.
//   - Only ephemeral nodes created by [Client.Register] are recreated.
//   - One-shot watches terminate with [ErrSessionExpired]. Persistent watches continue.
//
// # Delivery guarantees
//
// Writes are applied exactly once, and each goroutine's writes are applied in call order. After a
// connection failure the client resends outstanding requests to any server. Writes keep their
// sequence numbers, which the service uses to detect duplicates and return the original result. A
// connection failure therefore delays a call rather than failing it.
//
// When its context is done, a call returns a [WaitError] containing the context's error and cause,
// the session state and the last connection error. The effect depends on the call:
//
//   - A read's response is discarded.
//   - A write that has not been sent is never sent; [NotApplied] reports true.
//   - A write that was sent is not sent again, but may be applied if it reaches a server. Its
//     error is neither NotApplied nor [Unknown].
//   - [Client.Close] leaves the session to time out.
//
// With [Config].RetryFor, a call that has had no effect fails with cause [ErrUnreached] once
// servers have been unreachable for that duration. Throttled writes are retried for the same
// duration.
//
// A write's outcome is [Unknown] only if its session ended before the response arrived. [WriteOf]
// returns the ID of such a write, or of a write whose caller stopped waiting. With that ID, any
// process can call [Client.Outcome] to learn whether the write was applied, until ten minutes
// after the session ends. Any other failure is a rejection without effect, reported as an [Error]
// with a code, path and reason.
//
// # Transactions
//
// [Client.Multi] applies operations atomically. [Client.Txn] adds conditions that select one of two
// branches:
//
//	taken, err := c.Txn(ctx, client.If(client.AbsentOp("/leader")).
//		Then(client.CreateOp("/leader", me, client.Ephemeral())).
//		Else(client.GetOp("/leader")))
//
// Any combination of [IfVersion], [IfCzxid], [IfMzxid] and [IfData] makes a write conditional on
// its node's state.
//
// # Read consistency
//
// Reads are [Linearizable] by default: they observe every previously completed write. A client or
// call can choose [Session] instead. At both levels, reads are monotonic and observe the session's
// own writes. To observe at least what another process has seen, pass its [Client.LastZxid] or a
// write's zxid ([WithZxid]) to [AtLeast]. [Client.MultiRead] and [Client.List] read a consistent
// snapshot, even across pages.
//
// A client whose [Config].Level is [Stale] has no session and reads from any reachable server, even
// without a quorum.
//
// # Watches
//
// A [Watch] is set atomically with a read and fires once. Its event is delivered before any read
// returns the change. On reconnect the client restores watches first, and the server reports
// changes made in the meantime. A watch always terminates with either an event or an error.
//
// A [PersistentWatch] delivers every change once, in transaction order:
//
//	server ──▶ deduplication ──▶ C (16 events) ──▶ consumer
//	                 │                 ▲
//	                 └───▶ backlog ────┘ drained by an on-demand goroutine
//
// It resumes after the last received event following a reconnect or session renewal. If the
// server's history does not reach back to that event, or if the backlog overflows (4096 events or
// 4 MiB per watch, 64 MiB in total), an [EventGap] identifies the missing range and the consumer
// must reread the data. A slow consumer blocks nothing else. An event reaches C or its backlog
// before any read on the client returns the change.
//
// To resume in another process, pass [PersistentWatch.Zxid] to [Since]. [Client.WatchTransactions]
// groups events by transaction, for programs that must not expose partial updates.
//
// # Access control
//
// The client authenticates as [Config].User. Permissions come from each node's ACL
// ([Client.SetACL], [WithACL]) and the user's roles, which are managed with package client/admin.
// Unauthorized calls fail with [ErrNoAuth], and [Client.May] explains why. [Client.Protected]
// applies one ACL to every node that a program or recipe creates.
//
// # Concurrency
//
// A Client is safe for concurrent use. Data passed to a call is copied before the call blocks or
// returns.
//
// A client always runs one goroutine. It runs one more while connected, one while registrations
// exist, one per 256 persistent watches that have a backlog, and a few while it connects. There are
// no goroutines per call, watch or context, and [Client.Close] waits for all of them to exit. These
// goroutines run no user code except [Config].DialContext and the connections it returns.
//
// # Failure detection
//
// An idle client pings three times per session timeout. It also pings when a request has been
// outstanding for 500 ms, or for a sixth of the session timeout if that is shorter. If the server
// is then silent for two seconds, or for a third of the session timeout (at least 300 ms) if that
// is shorter, the client fails over with most of the session timeout remaining. Large uploads are
// allowed more time. After every server has failed, the client backs off exponentially from 20 ms
// to one second, with jitter.
//
// If a server accepts a connection but is slow to complete the handshake, the client probes that
// server. After 500 ms and three round trips it also probes the other servers, and fails over if
// one of them responds first. A server whose handshake is slow only because it is waiting for its
// quorum or disk still responds to the probe, so the client stays with it. The handshake timeout
// doubles after each attempt that times out.
//
// # Limitations
//
// Locks and elections are in package recipes. The client does not cache, creates parents only with
// [Parents], and retries no rejection except throttling ([Config].RetryFor). Connections are
// unencrypted without [Config].TLS.
//
// # Implementation
//
//	callers        Client (one mutex)                    goroutines
//
//	Create ─┐      ┌─────────────────────┐   output   ┌──────────┐
//	Set    ─┤ call │ session, a pure     ├───────────▶│ Transmit ├──▶ server
//	Get    ─┼─────▶│ state machine:      │            └──────────┘
//	…       │◀─────┤ calls, watches,     │   frames   ┌──────────┐
//	        │ done │ validity, state     │◀───────────┤ Receive  │◀── server
//	               └─────────────────────┘            └──────────┘
//
// Package client/internal/session is the state machine that schedules requests and interprets
// frames. Package client/internal/conn selects a server, dials and transfers frames. This package
// encodes requests, decodes responses and executes the state machine's output.
//
// If a request is the only one in flight, the calling goroutine writes it directly to the socket,
// provided that the connection is plain TCP and has buffer space. Concurrent requests are batched
// into one write. A single mutex guards all state. It is held to encode or handle a frame or write
// one small frame, but never while blocking.
package client
