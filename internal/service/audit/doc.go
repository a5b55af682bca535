// Package audit writes a log file that records who changed what.
//
//	Apply ── Answered ──┐
//	                    ├──▶ queue ──▶ one goroutine ──▶ FILE, FILE.1, … FILE.5
//	handshake ─ Login ──┘
//
// Each line is a JSON object with the time, the client's user, session and address, the operation,
// path and result, and the zxid of a change. A transaction has a line for each operation that
// writes. The log contains no node data, passwords or tokens.
//
// Logging never blocks on the file. While the file cannot be written, records are queued in memory
// up to a limit; beyond it they are dropped and counted. [Config.Changed] lets the server reject
// clients meanwhile.
//
// A server logs only the changes that its own clients requested, so every server needs an audit
// log. If a process is killed, its last lines may be lost; [Log.Gap] marks the place.
//
// # Concurrency
//
// A [Log] is safe for concurrent use. It runs one goroutine, which Close waits for.
package audit
