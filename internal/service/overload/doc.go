// Package overload tracks the load that clients put on one server, and decides when to shed it.
//
//	requests and bytes in flight   below 1/2 of the limit   all connections may pipeline
//	                               at least 1/2             each connection has one request at a time
//	                               at least 3/4             no new connections: clients go to other servers
//	                               at the limit             writes are rejected, except deletes
//
// Heartbeats, reads and traffic between servers continue at every stage.
//
// A client can still reconnect to its session's server while new connections are rejected.
package overload
