// Package port serves etcd's v3 API, over gRPC and as JSON, on top of a [backend.Server].
//
//	connection ──┬─ HTTP/2 preface ──▶ gRPC ──┬─▶ services ──▶ kv.Op ──▶ backend.Client
//	             └─ HTTP/1 ──────────▶ JSON ──┘
//
// Both transports call the same handlers. The services validate requests as etcd does, and return
// its exact errors where it has one, because clients compare their text. The package keeps no data.
//
// # Reliance on gRPC's internals
//
// The memory budget needs more than gRPC documents. A test fails when gRPC's version changes, so that
// these assumptions are checked again.
//
//	Assumption                                                      Used in     If it breaks
//	the transport stream implements rawStream                       input.go    every call panics
//	a stream buffers at most backend.UnreadBytesMax unread          input.go    waiting requests are undercharged
//	a buffer above 1 KiB returns to its pool once it is written     output.go   responses stay charged
//	the parts of a message are freed one by one, in order           output.go   slow readers are evicted
//	a message that races with a reset is never freed                output.go   nothing; it is freed once
//	a handler's peer has the connection's own LocalAddr value       call.go     every call panics
package port
