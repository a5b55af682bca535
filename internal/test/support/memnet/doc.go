// Package memnet is an in-memory network with the semantics of TCP, for tests that run in a
// testing/synctest bubble. Named hosts listen and dial on it. Each direction between two hosts can
// be stalled or limited in bandwidth, and connections can be delayed or cut.
//
//	Write ──▶ unsent ──▶ bandwidth limit ──▶ in flight ──▶ delay, stall ──▶ arrived ──▶ Read
//
// # Invariants
//
//   - Bytes arrive unmodified and in order, unless the connection is cut.
//   - A write returns once its bytes are buffered, even on a stalled path. It blocks only while
//     [Config].Window bytes are unread.
//   - A close travels like data, so it does not cross a stalled path.
//   - Blocked calls are durably blocked in the sense of package synctest.
//   - All randomness comes from [Config].Rand.
//
// # Concurrency
//
// All methods are safe for concurrent use. One mutex guards a network and its connections.
package memnet
