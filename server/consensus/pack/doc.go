// Package pack puts the entries of several servers into one entry of the log: a group commit. The leader saves and replicates one entry
// where there would be one of each server.
//
//	entries of all servers ──▶ Add ──▶ open pack ──▶ Run: one pack at a time ──▶ log ──▶ Entries
//
// # Format
//
//	format   length of the entry   entry   …
//	1 byte   uvarint
//
// # When a pack is complete
//
// A server in lockstep has one entry in flight and sends the next one when that has been applied. So a pack waits for the servers that had an entry in
// the last one, or one that came meanwhile: see [Company]. An entry that is alone does not wait, and the next pack does not wait for it:
// with few writes each takes the time of one commit. A server's entry waits for its clients by the same rule.
//
// Pipelined entries wait for no other server, and for the previous pack only if [Packer].Serial
// says so.
//
// # What it does not do
//
// It does not tell anybody that an entry was committed, and repeats none that was lost: their servers notice that.
package pack
