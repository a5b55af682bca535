// Package reach connects to a server despite silent addresses and failing name servers. The client,
// cox and the Raft transport all dial through it.
//
//	servers ──▶ resolve ──▶ addresses, least recently failed first ──▶ race ──▶ one connection
//	              │
//	              └─ ask the system resolver; fall back on the last good result
//
// # Invariants
//
//   - When an attempt fails, the next one starts at once. If an attempt hangs, the next one starts
//     after a fixed head start, and both continue.
//   - A race returns only after all its attempts have ended. It closes every connection except the
//     winner's.
//   - A name is looked up for every race, because servers move. The previous result is used if the
//     lookup is slow or fails, but not if the name no longer exists.
//   - The package has no global state, so it works in a testing/synctest bubble.
//
// To have a previous result to fall back on, a client looks up all servers when it connects, and a
// server looks up its peers every 5 s.
//
// A silent address is skipped after 250 ms, which is also when the previous result replaces a slow
// lookup. Results are kept in memory only, so a new process waits for the system resolver.
//
// # Concurrency
//
// A Dialer is safe for concurrent use. A slow lookup outlives its race, so that the next race can
// use the result; [Dialer.Close] cancels it.
package reach
