// Package clientport accepts client connections over TLS, and detects clients that use plaintext.
//
//	Listen ── Accept ──▶ Conn ── first Read or Write: does the first byte begin TLS? ─┬─ yes: TLS handshake ──▶ Certificate
//	                                                                                  └─ no: plaintext, see Conn.Plaintext
//
// A server that requires TLS still reads a plaintext client's first message, so that it can reject
// the client with an error that the client understands.
//
// # Concurrency
//
// Accept never waits for a client. One goroutine may read while another writes. Whichever call
// comes first detects the protocol and performs the handshake, and the other waits for it. The read
// deadline bounds that wait.
package clientport
