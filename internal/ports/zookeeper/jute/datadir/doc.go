// Package datadir reads a ZooKeeper server's data directory for offline import. [Follow] tracks a
// running server, and [WriteSnapshot] writes a file that a server can start from.
//
//	snapshot.500000012 ──▶ fuzzy view of the nodes at that zxid ─┐
//	log.500000001 ───────▶ transactions ─────────────────────────┴─▶ Tree
//	log.500000031 ───────▶
//
// Snapshots are fuzzy: writes continue while one is taken, so it may include some changes after its
// zxid. [Load] replays the log, which contains all of those changes, and tolerates the ones that
// the snapshot already reflects.
//
// [Load] requires a stopped server or a copy of its files; otherwise it may miss the end of the
// log. It holds all nodes in memory, verifies every checksum, bounds-checks every length and writes
// nothing.
//
// # Snapshots
//
// A snapshot is named "snapshot." followed by a hexadecimal zxid and, if it is compressed, ".gz" or
// ".snappy". Values are encoded as in package jute.
//
//	header    int "ZKSN", int version 2, long database id
//	sessions  int count; long id, int timeout
//	lists     int count; long number, [acl]
//	nodes     string path, buffer data, long list, czxid, mzxid, ctime, mtime, int version,
//	          created children, aversion, long owner, pzxid
//	end       string "/", long Adler-32 of all preceding bytes, string "/"
//
// Parents precede their children. The root's path is empty. List −1 is the open ACL. Anything after
// the end marker is ignored.
//
// # Logs
//
// A log is named "log." followed by the zxid of its first transaction.
//
//	header       int "ZKLG", int version 2, long database id
//	transaction  long Adler-32 of the record, int length, record, byte "B"
//	record       long session, int cxid, long zxid, long time, int type, body
//
// A length of 0 marks the end, and the rest of the file is zero padding. A record may have trailing
// bytes after its fields.
//
//	 1 create, 15 create2  string path, buffer data, [acl], bool ephemeral,
//	                       int parent's created children
//	19 createContainer     string path, buffer data, [acl], int parent's created children
//	21 createTTL           as createContainer, then long TTL in ms
//	 2 delete              string path; also 20, which deletes a container
//	 5 setData             string path, buffer data, int version
//	 7 setACL              string path, [acl], int version
//	14 multi               int count; int type, buffer body; no effect if any type is −1
//	−1 error               no effect, like 13 check and 16 reconfig
//	−10 createSession      int timeout in ms
//	−11 closeSession       [string path] of its ephemeral nodes; absent in old files
package datadir
