// Package healthcheck runs the health checks of the service instances that HTTP clients register. A
// [Runner] schedules the checks of the sessions that are attached to its server, and stores their
// results.
//
// Checks are written by users and make this machine open connections, so a [Prober] connects only
// to addresses that the operator has allowed. It checks each address at dial time, after name
// resolution, and does not follow redirects. A failed probe yields a short reason, never the
// response's content.
//
// Health checks fail closed: they verify the credentials that were last used with the session, and
// mark a failing instance critical even if its user may no longer write it.
//
// If a session becomes detached from its server, that server's [Runner] keeps running the
// session's checks until the client returns or the session expires (see orphans.go). If that server
// has lost its lease, the leader runs them instead. The leader skips targets on another machine's
// loopback interface or outside its own --check-networks, and restarts each TTL check with its full
// TTL.
//
// # Limits
//
// At most 64 HTTP and TCP checks run at a time in each namespace, and another 64 outside
// namespaces. The limit on the number of checks does not apply to a session that fails over to this
// server. If the note that explains a failure would exceed a quota, the instance is marked critical
// without the note.
//
// # Concurrency
//
// All methods are safe for concurrent use. Each check runs in a goroutine of the client pool, whose
// Close method waits for it.
package healthcheck
