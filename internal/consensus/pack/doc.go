// Package pack implements group commit: it combines the entries of several servers into one log
// entry, which the leader saves and replicates once.
//
//	entries of all servers ──▶ Add ──▶ open pack ──▶ Run: one pack at a time ──▶ log ──▶ Entries
//
// # Format
//
//	format   length of the entry   entry   …
//	1 byte   uvarint
//
// # Batching
//
// A server that does not pipeline works in lockstep: it has one entry in flight, and sends the next
// once that is applied. Before proposing a pack, the packer therefore lingers: it waits briefly for
// the servers that contributed to the previous pack or sent an entry while that was in flight; see
// [BatchWait]. A pack with a single entry does not block the next pack, so under light load each
// write takes one commit. A server batches its clients' writes into an entry in the same way.
//
// Pipelined entries never linger. A pack that contains one blocks the next pack only if
// [Packer].Serial says so, but may itself wait for a preceding lockstep pack.
//
// # Non-goals
//
// The packer neither reports commits nor retries lost entries. The originating servers do that.
package pack
