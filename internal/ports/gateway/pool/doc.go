// Package pool opens, shares and closes the clients through which the HTTP gateway reaches the
// server in its process.
//
// A [Caller] is a login (by password, token or certificate) or an anonymous user, at one address. A
// caller's requests share a client, which is opened on demand and closed after two idle minutes.
// Requests with a large body share a second client, because a large write delays the later requests
// of its session. A caller that names a session of its own gets a client that is attached to that
// session, and closing the client leaves the session open.
//
// A [Pool] is safe for concurrent use. It starts a goroutine to open or close a client.
package pool
