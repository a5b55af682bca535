// Package tlsfiles loads and reloads the certificates and keys of a TLS port, and generates such
// files.
//
//	Files ── Load ──▶ Credentials ─┬─ ServerConfig ──▶ handshakes of accepted connections
//	  ▲                 ▲          └─ ClientConfig ──▶ handshakes of dialed connections
//	  │                 └── Reload; each handshake also checks for changed files
//	Authority.Issue
//
// Each handshake uses the newest usable files. Open connections are not affected by a reload.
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
// Credentials are safe for concurrent use. They check the files in short-lived goroutines, and need
// not be closed. An Authority is not safe for concurrent use.
package tlsfiles
