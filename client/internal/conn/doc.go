// Package conn connects a client to one server at a time. It rotates through the servers, performs
// the handshake, and transfers frames. Package reach resolves names and races addresses for it.
//
//	Dialer ── next address ──▶ Handshake ──▶ Conn ─┬─ Receive ──▶ one callback per frame
//	  ▲                                            ├─ Transmit ◀── queued frames, in one write
//	  └────── close reason, connection lifetime ───┘  TryWrite ◀── a lone caller's request
//
// The first server is chosen at random, so that connecting need not wait for latency measurements.
// Dialer.Seek can then look for a preferred or nearer server in the background. Seek skips servers
// that have recently failed, but the rotation does not, because any server is better than none.
//
// The package is unaware of sessions: package session decides what to send and interprets what
// arrives.
//
// # Concurrency
//
// A Dialer is not safe for concurrent use. Conn.Receive and Conn.Transmit each run in a goroutine
// that the caller starts and waits for. Other Conn methods may be called from any goroutine.
package conn
