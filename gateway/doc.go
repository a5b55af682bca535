// Package gateway serves a cluster's data over HTTP, for programs without a native client library.
//
//	HTTP request ──▶ Gateway ──▶ route ──▶ client of its caller ──▶ server in this process
//	                              │                                    (Server.Connect)
//	                              └── error ──▶ problem document (RFC 9457)
//
// A gateway is a client of the server in its process, and sends reads and writes as native requests.
// Two side channels bypass the protocol. inprocess.Peer charges memory, shares values, checks what
// a caller may see and opens a connection with every permission. patience.Revoker stops the server
// from sending an abandoned write.
//
// A caller is a password, token or certificate login, or an anonymous user, at one address. Its
// requests share a client, which is opened on demand and closed after two idle minutes. Those with
// a body over 4 KiB share a second one, because a large write delays its session's later requests.
//
// Event streams that follow the same thing share a [feed], which reads and encodes it once. Large
// bodies and responses, streams and feeds are charged to the server's memory budget (package budget)
// in the caller's namespace.
//
// A session's token is a handover token without a sequence position (client.Handover.Lasting), so
// any server can take the session over. The gateway that holds a session also runs its health
// checks. The server confirms the permissions of each follower of a feed.
//
// Health checks fail closed: they verify the credentials that were last used with the session, and
// mark a failing instance critical even if its user may no longer write it. A [Listener] also runs
// the checks of sessions that have lost their server: see orphans.go.
//
// The leader runs those checks until the server or the client returns. It skips targets on another
// machine's loopback or outside its own --check-networks. A TTL check starts again with its full
// TTL.
//
// # Limits
//
// The HTTP port gets an eighth of the file descriptors. Streams and lock waits may use 87% of its
// connections, and one namespace may use 87% of the slots that other namespaces are not using.
// HTTP/2 requests are counted separately, with the same 87% rule per client address. Excess HTTP/2
// streams are reset while 500 rejections are unread.
//
// The buffers of large HTTP/2 bodies are charged to the memory budget until they are read. When the
// budget is exhausted they may use 8 MiB, again shared by client address. Bodies over 4 KiB and
// responses over 64 KiB wait for memory. A logged-in user whose roles do not cover a feed's whole
// subtree shares the feed only with requests from the same login and address.
//
// Streams share one cache per service, configuration or election.
//
// HTTP and TCP checks run 64 at a time in each namespace, and callers outside namespaces count as
// one. The checks of a session that fails over are exempt from the limit on their number. An
// instance whose note does not fit its quota turns critical without the note.
//
// An HTTP/2 upload over 4 KiB that waits for memory or a login takes up to 176 KiB of free memory.
//
// # Adding a resource
//
// Each resource has a file with a table of its routes; [routes] joins the tables. A route declares its parameters and
// guard headers, so that others are rejected, and its request and response types, from which the
// OpenAPI document is derived. Its handler either responds or returns an error. Writes go through
// [request.write] or [request.once], which apply the hold and the idempotency key.
//
// # Concurrency
//
// A request runs on its HTTP server goroutine. The gateway starts a goroutine to open or close a
// client, and one for each health check and each [journal]. Close waits for them.
package gateway
