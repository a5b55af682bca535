// Package tlsfiles reads the PEM files of a port with TLS, and makes such files.
//
//	Files ── Load ──▶ Credentials ─┬─ ServerConfig ──▶ a handshake of a connection that was accepted
//	  ▲                 ▲          └─ ClientConfig ──▶ a handshake of a connection that was dialed
//	  │                 └── Reload, and each handshake: have the files changed?
//	Authority.Issue
//
// Each handshake uses the newest files that could be used. Connections that are open stay as they are.
//
// # Reloading
//
// A server keeps its working certificate, and retries every minute, if the new one is expired or
// not yet valid, lacks its intermediate, a SAN or serverAuth, or drops a name that clients have
// used. A Raft certificate must also name the server's host, allow clientAuth and be signed by the
// Raft CA. PEM files may have a BOM, CRLF line endings or UTF-16 encoding.
//
// # Concurrency
//
// Credentials may be used by any goroutine. They have none of their own. An Authority belongs to one.
package tlsfiles
