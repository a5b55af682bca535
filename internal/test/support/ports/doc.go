// Package ports finds loopback ports for servers that must know their addresses before they start, and must find them free again
// when they restart.
//
//	10000 ┌───────┬───────┬─ … ─┬───────┐ 32000      32768…, 49152…: ports that systems assign to connections
//	      │ block │ block │     │ block │
//	      └───────┴───┬───┴─ … ─┴───────┘
//	                  └─ first port: the process that owns the block listens on it until it ends
//	                     the others: handed out in turn
//
// # Invariants
//
//   - No two processes own the same block at the same time, whichever users run them, so they never get the same port. The kernel
//     frees the block when the process ends, in any way.
//   - A port is handed out again only after all others of the block. So the port of a stopped server stays free for a while.
//   - A port that is in use is skipped.
//   - A port that refuses connections (Refusing) is held until the process ends.
//
// # What it does not do
//
// It cannot keep other programs from listening on a port that was handed out. The kernel assigns such a port neither to a
// connection nor to a listener on port 0, unless the machine is configured otherwise.
package ports
