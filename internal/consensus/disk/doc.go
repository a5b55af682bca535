// Package disk manages the files of Dragonboat and its log store, tan: how they are written, what a
// crash leaves behind, and which corruption Dragonboat misses.
//
//	          Dragonboat
//	     │                  │
//	log store            RaftFS                    at startup, before Dragonboat reads
//	 backlog               segment: zero fill,       Survey, CheckSnapshot  newest snapshot
//	 membership commits      reserved space          AdoptHostname          ownership files
//	 background sync       unfinishedFile: leaves    PrepareLog             log files, manifest
//	 durable index           space for the log
//	 commit skipping
//	 stale tail
//	 bounded reads
//	 read errors
//	 tan
//	     └───────┬──────────┘
//	         FileSystem                            tests inject power loss and errors here
//
//	raft/
//	  NODEHOST.ID, dragonboat.ds                 the directory's owner
//	  HOSTNAME/DEPLOYMENT/
//	    snapshot-part-1/snapshot-1-R/snapshot-INDEX/snapshot-INDEX.gbsnap
//	    tandb/node-1-R/
//	      CURRENT, MANIFEST-000123               the log files in use
//	      000123.log, 000123.index, 000123.used  a log file, its index, its non-empty marker
//	      spare                                  reserved space for the log, on btrfs
//
// # Invariants
//
//   - Entries, terms and votes are on disk before a message or Apply relies on them, even if they
//     are saved in the background (see backgroundLogDB). At most one record is not synced.
//   - Every synced record survives a crash. A torn last record is truncated.
//   - Startup fails on a corrupt record followed by intact ones, a manifest that omits log files, a
//     log with no record of the newest snapshot, or a corrupt snapshot. tan detects corruption in a
//     closed log file when it reads the record.
//   - A failed sync is fatal. The unwritten data is lost even though the next sync would succeed,
//     so the next start writes the last record again.
//   - A snapshot that does not fit on disk is abandoned, and the log continues.
//   - Formats are stable: every release opens the files of earlier ones.
//
// # Design
//
// The store is tan rather than Pebble because its write throughput is 35% higher with one client
// and 30% higher with 1,024 callers, and it can be wrapped by the layers here.
//
// An update that changes only the commit index is not saved, unless it commits a membership change
// (see membershipLogDB). Raft requires only the term, vote and entries to be durable before it
// responds. A follower relearns the commit index from the leader, and a leader by committing the
// first entry of its term. Each write thus takes one sync per replica, which cuts a single client's
// latency by a third. After a crash, the last few entries are applied once a leader is known.
//
// The commit index is saved with a snapshot, which must not be ahead of it. It is also saved with
// entries. A membership change is proposed only once the previous one is known to be committed, and
// a replica that had the new change without knowing that could hold an election with a membership
// two changes old.
//
// Log files are zero-filled ahead of the records, so that a sync writes no metadata and takes 117
// µs instead of 158 µs for a 300-byte record. The writer adds 256 KiB of zeros at a time, so only
// one sync in several hundred has to write them. If the last record is corrupted later, it cannot
// be told from a torn write. A log file that has lost all its records is detected because its .used
// marker file exists.
//
// Each log file reserves its 64 MiB, so that writes continue if other programs fill the disk. btrfs
// does not write in place, so it uses the spare file instead. ext2, ext3, ramfs, NFS, CephFS, ZFS
// and bcachefs cannot reserve space. On those, the server warns at startup and stops as soon as the
// disk is full.
//
// # Non-goals
//
// This package does not schedule snapshots or repair corruption.
package disk
