// Package datadir reads the data directory of a ZooKeeper server, for an import without that server.
// [Follow] tracks a running server, and [WriteSnapshot] writes a file that a server can start from.
//
//	snapshot.500000012 ──▶ nodes as they were, more or less, at that zxid ─┐
//	log.500000001 ───────▶ transactions ──────────────────────────────────┴─▶ Tree
//	log.500000031 ───────▶
//
// A snapshot is taken while writes go on, so it may have some of the changes after its zxid. The log behind the snapshot has them all, and
// [Load] applies it: what the snapshot has already is not an error.
//
// The server must be stopped, or the files must be a copy: otherwise the end of the log may be missing. [Load] keeps all nodes in memory. It
// checks every checksum, trusts no length, and writes nothing.
//
// # Snapshots
//
// The name is snapshot. and a zxid in hexadecimal digits; .gz or .snappy behind it if the file is compressed. Values are encoded as in package
// jute.
//
//	header    int "ZKSN", int version 2, long database id
//	sessions  int count; long id, int timeout
//	lists     int count; long number, [acl]
//	nodes     string path, buffer data, long list, czxid, mzxid, ctime, mtime, int version, created children, aversion, long owner, pzxid
//	end       string "/", long Adler-32 of all before it, string "/"
//
// Parents come before their children. The path of the root is empty. List −1 is open to everybody. What follows the end is not needed.
//
// # Logs
//
// The name is log. and the zxid of the first transaction.
//
//	header       int "ZKLG", int version 2, long database id
//	transaction  long Adler-32 of the record, int length, record, byte "B"
//	record       long session, int cxid, long zxid, long time, int type, body
//
// A length of 0 is the end; the rest of the file is zeros. A record may have more bytes than its fields.
//
//	 1 create, 15 create2  string path, buffer data, [acl], bool ephemeral, int created children of the parent
//	19 createContainer     string path, buffer data, [acl], int created children of the parent
//	21 createTTL           as createContainer, then long TTL in ms
//	 2 delete              string path; also 20, of a container
//	 5 setData             string path, buffer data, int version
//	 7 setACL              string path, [acl], int version
//	14 multi               int count; int type, buffer with the body. It has no effect if one of the types is −1
//	−1 error               no effect; nor have 13 check and 16 reconfig
//	−10 createSession      int timeout in ms
//	−11 closeSession       [string path] of its ephemeral nodes, missing in old files
package datadir
