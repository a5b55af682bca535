// Package overload counts what the clients of one server take of it, and says when that is too much.
//
//	requests and bytes in flight   below 1/2 of the limit   everybody may pipeline
//	                               from 1/2                 each connection has one request at a time
//	                               from 3/4                 no new connections: clients go to other servers
//	                               from the limit on        writes are refused, but for deletes
//
// Heartbeats, reads and what the servers tell each other go on in all of them.
//
// A session that returns to its server can still connect when new connections are rejected.
package overload
