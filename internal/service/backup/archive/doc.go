// Package archive maintains a directory of periodic backups. It writes a new backup when the newest
// is old enough, and deletes the oldest ones.
//
//	Server.Backup ──▶ pipe ──▶ .coxswain-TIME-server-N.backup.RANDOM ──▶ read again ──▶ fsync, rename ──▶ coxswain-TIME-server-N.backup
//
// Servers of one cluster may share the directory. Together they then write one backup per interval:
// after creating its temporary file, a server lists the directory again, and gives up if another
// server has also created one.
//
// # Invariants
//
//   - A file that has a backup's name is complete, has been read back, and is synced.
//   - A server deletes only the backups that it wrote itself, in this cluster. Both the file name
//     and the header must say so, and the backup's zxid must not be ahead of the cluster's. A
//     server that has lost its data therefore does not delete backups of the old data.
//   - Backups are pruned in zxid order rather than by time, because clocks can be set back.
//   - A hung file system blocks only the goroutine that writes to it. The server's snapshot is
//     aborted, which releases its old versions of nodes.
//
// # Concurrency
//
// Only one goroutine may call Run, which waits for the goroutines that it starts. WriteMetrics is
// safe for concurrent use.
package archive
