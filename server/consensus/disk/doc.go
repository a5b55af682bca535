// Package disk knows the files of Dragonboat and of tan, its log store: how they are written, what a crash leaves of them, and which
// damage Dragonboat does not notice.
//
//	          Dragonboat
//	     │                  │
//	log store            RaftFS                         at a start, before Dragonboat reads anything
//	 durable index         segment: zeros ahead,          Survey, CheckSnapshot   the newest snapshot
//	 commit skipping                reserved space        AdoptHostname           the files that say whose data it is
//	 bounded reads         unfinishedFile: leaves         PrepareLog              the log files and their manifest
//	 tan                            the log its space
//	     └───────┬──────────┘
//	         FileSystem                                 a test puts one here that loses power or fails
//
//	raft/
//	  NODEHOST.ID, dragonboat.ds                 whose directory it is
//	  HOSTNAME/DEPLOYMENT/
//	    snapshot-part-1/snapshot-1-R/snapshot-INDEX/snapshot-INDEX.gbsnap
//	    tandb/node-1-R/
//	      CURRENT, MANIFEST-000123               which log files are in use
//	      000123.log, 000123.index, 000123.used  a log file, its index, the mark that it has records
//	      spare                                  disk space for the log, on btrfs
//
// # What holds
//
//   - Entries, terms and votes are on disk before a message or Apply relies on them, even if they
//     are saved in the background (see backgroundLogDB). At most one record is not synced.
//   - After a crash the log has every record that was synced. A torn last record is cut off.
//   - A start refuses: a broken record with whole ones after it, a manifest that misses log files, a log that does not know of the newest
//     snapshot, a damaged snapshot. A damaged record in a log file that was closed is found by tan when it reads it.
//   - A failed sync ends the process. The data that it did not write is lost, although the next sync would succeed.
//   - A snapshot that does not fit on the disk is given up, and the log goes on.
//   - The formats stay as they are: every release opens the files of earlier ones.
//
// # Choices
//
// tan, not pebble: it writes 35 % more for one client and 30 % more for 1,024 callers, and the layers here fit around it.
//
// The commit index is not saved by itself. Raft needs the term, the vote and the entries on disk before it answers; a replica learns
// the commit index again from the leader, and a leader from the first entry of its term. So a write is synced once on each replica,
// which saves a single client a third of the time. A snapshot takes the index with it, because it must not be above it. Entries take
// it, too: a change of the membership is proposed only when the one before is known to be committed, and a replica that had the new one
// without knowing that could elect with a membership two changes old. After a crash, the last few entries are applied when a leader
// is known.
//
// Log files have zeros ahead of the records, so that a sync writes no metadata: 117 µs instead of 158 for a record of 300 bytes. The
// writer adds 256 KiB of them when they are used up, and one sync in hundreds takes longer. A last record that was damaged later looks like
// a torn one. A log file that lost all records does not, because of its mark.
//
// A log file reserves its 64 MiB, so that writes go on when other programs have filled the disk. On btrfs the spare file does that,
// because btrfs does not write in place. ext2, ext3, ramfs, NFS, CephFS, ZFS and bcachefs cannot reserve space. There the server stops
// as soon as the disk is full, and warns of that at its start.
//
// # What it does not do
//
// It does not decide when a snapshot is written, and it does not repair damage.
package disk
