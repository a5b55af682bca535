// Package jute encodes and decodes the ZooKeeper client protocol. It consists of pure functions
// over bytes and supports every record in both directions, for use by servers and clients.
//
//	client ──── ConnectRequest ──────────────────────▶ server
//	       ◀─── ConnectResponse ──────────────────────
//	       ──── Request    any number, pipelined ────▶
//	       ◀─── ReplyHeader, Response   in order ─────
//	       ◀─── Notification            in between ───
//
// Each message is a frame: a 4-byte length followed by a body of that length. The Append functions
// for messages write whole frames, and the decoders take the body. Package wire provides the frame
// reader.
//
// # Encoding
//
// Jute is ZooKeeper's serialization format. Numbers are big-endian: an int is 4 bytes, a long 8 and
// a bool 1. A string or buffer is an int length followed by the bytes, and a list [x] is an int
// count followed by the elements. A length or count of −1 means null. A record is the concatenation
// of its fields, with no tags, padding or version.
//
// Null data differs from empty data: a nil slice is null, and a non-nil empty slice is empty. Null
// strings and lists decode as empty and are never written, because go-zookeeper cannot parse them.
//
// # Connection
//
//	ConnectRequest   int protocol version 0, long last zxid seen, int timeout ms,
//	                 long session id, buffer password, bool read-only
//	ConnectResponse  int protocol version 0, int timeout ms, long session id, buffer password,
//	                 bool read-only
//
// A request with session ID 0 opens a new session. A response with ID 0 and timeout 0 means that
// the session has expired. The password is 16 bytes. Old clients omit the read-only field, and some
// of them reject a response that includes it.
//
//	Request          int xid, int operation, body
//	ReplyHeader      int xid, long zxid, int error code
//	Notification     a ReplyHeader with xid −1, int event type, int state, string path
//
// A response echoes the request's xid and has no body if it carries an error code. Trailing bytes
// after a request are ignored, as in ZooKeeper. After a response they are an error, because some
// clients check its length.
//
// # Operations
//
//	  1 create                string path, buffer data, [acl], int mode       string path
//	  2 delete                string path, int version                        –
//	  3 exists                string path, bool watch                         stat
//	  4 getData               string path, bool watch                         buffer data, stat
//	  5 setData               string path, buffer data, int version           stat
//	  6 getACL                string path                                     [acl], stat
//	  7 setACL                string path, [acl], int version                 stat
//	  8 getChildren           string path, bool watch                         [string name]
//	  9 sync                  string path                                     string path
//	 11 ping                  –                                               –
//	 12 getChildren2          string path, bool watch                         [string name], stat
//	 13 check                 string path, int version                        only in a multi
//	 14 multi                 parts                                           parts
//	 15 create2               as create                                       string path, stat
//	 16 reconfig              string joining, leaving, members, long config   buffer data, stat
//	 17 checkWatches          string path, int watch type                     –
//	 18 removeWatches         string path, int watch type                     –
//	 19 createContainer       as create                                       string path, stat
//	 21 createTTL             as create, then long TTL in ms                  string path, stat
//	 22 multiRead             parts                                           parts
//	100 auth                  int 0, string scheme, buffer credentials        –
//	101 setWatches            long zxid, [data], [exist], [child paths]       –
//	102 sasl                  buffer token                                    buffer token
//	103 getEphemerals         string prefix                                   [string path]
//	104 getAllChildrenNumber  string path                                     int count
//	105 setWatches2           as setWatches, then [persistent], [recursive]   –
//	106 addWatch              string path, int watch mode                     int 0
//	107 whoAmI                –                                               [string scheme, string user]
//	−11 closeSession          –                                               –
//
//	acl   int permissions, string scheme, string id
//	stat  long czxid, mzxid, ctime, mtime, int version, cversion, aversion, long owner,
//	      int data length, children, long pzxid
//
// # Multi
//
// Each part consists of an int operation, a bool done, an int error code and the operation's body.
// In a request, done is false and the code is −1. The terminating part has operation −1, done true,
// code −1 and no body.
//
// A multi may contain operations 1, 2, 5, 13, 15, 19 and 21. In the response, a create2 or the
// creation of a container or TTL node has operation 15, and any other creation has operation 1. The
// ReplyHeader code is 0 even if the multi fails. Every part is then an error part, with operation
// −1, a code, and the same code as an int body. The code is 0 for parts before the one that failed
// and −2 for parts after it.
//
// A multiRead may contain operations 4 and 8. Its parts succeed or fail independently.
//
// # Memory
//
// Decoded strings, data and passwords alias the frame and are valid until its buffer is reused. Use
// [Request.Clone] to keep a request longer. Decoding into a reused Request or Response does not
// allocate for most operations. Lengths in a frame are not trusted: decoding allocates at most four
// times the frame length plus a few KiB.
package jute
