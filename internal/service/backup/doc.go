// Package backup reads and writes backup files: the whole state of a cluster at one zxid.
//
// A file is a magic number followed by blocks. A block is
//
//	length   uint32 big-endian  size of the content, at most 1 MiB
//	crc      uint32 big-endian  CRC-32C of the block's number (uint64, from 0), the length and the content
//	content
//
// Block 0 contains the [Header] as JSON. The contents of the following blocks, concatenated, are a
// snapshot in the format of package state. An empty block ends the file.
//
//	Server.Backup ──▶ Writer ──▶ admin socket ──▶ Reader ──▶ file
//	                                                          │
//	                   state.State ◀── ReadState ◀── Reader ◀─┘
//
// # Invariants
//
//   - Any changed, missing, repeated or added byte causes a [*Damaged] error that gives its
//     location.
//   - A reader allocates no more than one block, whatever lengths the file declares.
//   - Every release reads the formats of earlier ones. Unknown header fields are ignored, so a
//     change that an older release would misread requires a new format number.
//
// # Limitations
//
// The package opens no files and does not encrypt. Its types are not safe for concurrent use.
package backup
