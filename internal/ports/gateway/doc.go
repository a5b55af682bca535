// Package gateway serves a cluster's data over HTTP, for programs without a native client library.
//
//	HTTP request ──▶ Gateway ──▶ route ──▶ client of its caller ──▶ server in this process
//	                              │                                    (Server.Connect)
//	                              └── error ──▶ problem document (RFC 9457)
//
// A gateway is a client of the server in its process, and sends reads and writes as native
// requests. It bypasses the protocol in two ways. Through inprocess.Peer, it charges memory to the
// server's budget, borrows node values without copying them, checks what a caller may see or do,
// finds when locks changed hands, and opens a connection that has every permission. Through
// patience.Revoker, it stops the server from submitting a write whose HTTP request was abandoned.
//
// The requests of one caller share a client from package pool. Those with a body over 4 KiB share a
// second one.
//
// A bundle carries several small requests. Each passes through the ordinary handlers, with a
// [bundled] as its ResponseWriter.
//
// Event streams that follow the same thing share a [feed], which reads and encodes it once. Large
// bodies and responses, streams and feeds are charged to the server's memory budget (package budget)
// in the caller's namespace.
//
// An HTTP user can also open a session of their own, and name it in later requests by its token.
// The token contains no request sequence number (see client.Handover.Lasting), so any server can
// take the session over. The gateway to which a session is attached also runs its health checks
// (package healthcheck).
//
// # Limits
//
// The HTTP port gets an eighth of the process's file descriptors. Event streams and lock waits may
// use seven eighths of its connections. Of that capacity, one namespace may use seven eighths of
// what other namespaces are not using. HTTP/2 requests have a separate limit, which is divided
// among client addresses by the same rule. Requests beyond it get an error response, or a stream
// reset if 500 such responses are still unread.
//
// Request bodies over 4 KiB and responses over 64 KiB wait until the memory budget has space for
// them. While an HTTP/2 upload over 4 KiB waits for memory or a login, up to 176 KiB is charged to
// the budget for its buffers. If the budget is exhausted, such buffers may use a further 8 MiB,
// which is also divided among client addresses.
//
// Event streams that follow the same service, configuration or election share one cache of it, and
// the server confirms the permissions of each stream. If a logged-in user's roles do not cover the
// whole subtree that the cache reads, that user's streams share a cache only with streams from the
// same login and address.
//
// # Adding a resource
//
// Each resource has a file with a table of its routes; [routes] joins the tables. A route lists the
// query parameters and guard headers (such as If-Match) that it accepts, and any others are
// rejected. It also declares its request and response types, from which package openapi derives
// the OpenAPI document. Its handler either responds or returns an error. Writes go through
// [request.write] or [request.once], which apply the Coxswain-Hold and Idempotency-Key headers.
//
// The comments of the JSON fields are their descriptions in the OpenAPI document. After changing
// one, run go test -run TestFieldDescriptions -update.
//
// # Concurrency
//
// A request runs on its HTTP server goroutine. The gateway starts a goroutine to open or close a
// client, and one for each health check and each [journal]. Close waits for them.
package gateway
