// Package wire encodes and decodes the native client protocol. It consists of pure functions over
// bytes, and this comment is the complete protocol specification.
//
//	TCP        │ length │ body                        │ length │ body        │ …
//	           └ uint32 ┴ one msgpack array per frame ┘
//
//	client ──── Hello ───────────────────────────────────────────────▶ server
//	       ◀─── Welcome ──────────────────────────────────────────────
//	       ──── [kind, xid, seq, ack, body]   any number, pipelined ──▶
//	       ◀─── reply [0, xid, code, zxid, result]   in request order ─
//	       ◀─── event [1, zxid, type, path, …]       between replies ──
//	       ◀─── goodbye [2, code, detail]            then it closes ───
//
// # Frames
//
// A frame is a 4-byte big-endian length followed by a non-empty body of that length, which holds
// exactly one message. Until the Welcome, a body is limited to HelloFrameMax (4 KiB). After it, the
// limit is FrameMax (2 MiB) from the client and ReplyFrameMax (4 MiB) from the server.
//
// The server discards a request larger than FrameMax, up to DiscardMax (64 MiB), replies with
// TooLarge and keeps the connection open. On a longer frame, an empty frame or a malformed body it
// closes the connection, after a MarshallingError goodbye if possible.
//
// # Encoding
//
// Values use a subset of msgpack: nil, booleans, integers, strings (str), binary data (bin) and
// arrays. Maps, floats, extensions and timestamps are rejected. Encoders should use the shortest
// form of integers and lengths; decoders accept every form. The field's type, not the msgpack
// format, determines whether an integer is signed. A string may contain arbitrary bytes; paths are
// validated later. Binary data may be nil, which means empty, except in fields marked b?. Only
// ZooKeeper clients distinguish nil node data from empty node data.
//
// A message is an array of at most 32 fields in a fixed order. New versions only append fields and
// never change the meaning of existing ones. A decoder skips unknown fields, which may nest arrays
// up to 16 deep. Missing trailing fields take their zero value: 0, false, the empty string, the
// empty list or nil. The same rules apply to arrays within a message, other than lists.
//
// The following fields are required: the magic and version of a Hello, and the first four fields of
// a request. In the body of a request, an operation or a MultiRead part, all fields up to and
// including the first path are required. A body without a path requires all fields up to and
// including its IDs and password.
//
// In the layouts below, u is an unsigned integer of up to 64 bits, i a signed integer, s a string,
// b binary data, b16 exactly 16 bytes of binary data and t a boolean. x? is x or nil, and [x…] is a
// list of any length. Except for binary data, nil is an error in a field without a question mark.
// No number, not even -1, means "any".
//
// # Handshake
//
// The client must send a Hello within 5 seconds of connecting.
//
//	Hello    [s "coxswain", u version, u capabilities, u session id, b16? password, i timeout ms,
//	          u attempt, u last zxid, s name, s user, s secret]
//	Welcome  [i code, u version, u capabilities, u server id, u session id, b16? password,
//	          i timeout ms, u zxid, u last seq, limits, s detail, b16 cluster,
//	          s health (see HealthMagic)]
//	limits   [u frame bytes, u data bytes, u ops, u window, u watches, u page]
//
// Session ID 0 opens a new session. The Welcome returns its ID and password; the server does not
// store the password. Any other ID, with the matching password, attaches that session to the
// connection, and the password in the Welcome is nil. The Hello carries the requested timeout and
// the Welcome the granted one, which is between one second and ten minutes.
//
// attempt numbers a session's Hellos. It is 1 for the Hello that opens the session and increases by
// one with each later Hello, whether or not the previous one got a response. The server rejects an
// attempt lower than the latest it knows of (LateAttempt), so that a delayed Hello cannot take the
// session back. A Hello that repeats the latest attempt number on another connection to the same
// server attaches the session to that connection. With attempt 0 the server assigns the next
// number, which supports sessions that are handed from one process to another.
//
// last zxid is the highest zxid that the client has received. A server that has not reached that
// zxid either waits or rejects the client (ZxidAhead), so the client never sees state go backwards.
// name describes the client to operators and is limited to 128 bytes. user and secret, a password
// or token, log the client in. Without them the client is the user named in its certificate, or
// anonymous. Only a session's user can attach it.
//
// version is 1 or StaleVersion, and must fit in 32 bits. A server that does not support the version
// ignores the remaining fields and responds with VersionMismatch and its own version. capabilities
// is a bit set of optional features. A feature is enabled if both sides set its bit, and unknown
// bits are ignored. The only feature that a client with a session can request is CanReportHidden
// (value 1). The value 4 is reserved. CanReplayOneShots (value 8) is set only by servers. A client
// that only reads can request CanOmitSession (value 16), and may then get session ID 0.
//
// A nonzero code rejects the client, and the server closes the connection. The code's class tells
// the client what to do, and detail explains why. zxid is the zxid of the attachment, and is at
// least as high as any that the client has seen. last seq is the sequence number of the session's
// last write that was applied or permanently rejected. cluster is the cluster's identity, if it has
// one. If the identity differs from the one in an earlier Welcome for the session, the client has
// reached the wrong cluster. The session may then still be alive in its own cluster, regardless of
// the code.
//
// The client must observe the limits. In order, they are the maximum request size and node data
// size in bytes, operations per multi or transaction, writes with unacknowledged replies, watches
// per connection, and entries per page.
//
// # Requests
//
//	request  [u kind, u xid, u seq, u ack, body, b trace]
//
// xid is chosen by the client, must be unique on the connection, and is echoed in the reply. Kinds
// below 32 are writes. seq is the sequence number of a write, and 0 for other requests. ack, which
// only writes use, acknowledges the replies to all writes through that sequence number. The body
// may be omitted if all its fields are zero. trace is used by servers that record traces; see
// Trace.
//
//	 1 Create       [s path, b data, u mode, i ttl ms, acl, u flags, i sequence, i version,
//	                 t provisional, i lease, b16 key, i keep ms]
//	 2 Delete       [s path, guard]
//	 3 Set          [s path, b data, guard, i sequence, i version]
//	 5 Multi        [[u op, op body]…]
//	 6 CloseSession []
//	 7 DeleteTree   [s path, guard]
//	 8 CopyTree     [s from, s to, guard]
//	 9 MoveTree     [s from, s to, guard]
//	10 Txn          [[[s path, guard]… conditions], [[u op, op body]… then], [[u op, op body]… else]]
//	11 KillSession  [u session id]
//	13 SetACL       [s path, guard, acl]
//	14 Import       [u import id, u part, t last, u zxid, [node…], s keyspace?, u reserve?]; see ImportPart
//	15 Incr         [s path, i delta, guard, u mode, i ttl ms, acl, u flags]
//	16 Keyed        [s key, s operation, u kind, body]; see Idempotency
//	18 RotateToken  [s name, b32 hash, i lifetime ms, i grace ms]; see Rotation
//	19 Mirror       [u action, s path, …]; see MirrorCommand
//	20 Sequenced    [s key, s operation, u sequence, u kind, body]; see Idempotency
//	32 Get          [u level, s path, t watch, u at least]
//	33 Exists       [u level, s path, t watch, u at least]
//	34 Children     [u level, s path, t watch, s after, u limit, t with stat, u at least, t with data,
//	                 t leaves, t ready]
//	35 Descendants  [u level, s path, u at least]
//	36 Ephemerals   [u level, s prefix, s after, u limit, u at least]
//	37 MultiRead    [u level, [[u kind 32|33|34, s path]…], u at least]
//	38 Sync         []
//	39 List         [u level, s path, s after, u limit, t with stat, t with data, u at least,
//	                 u as of, t with acl]
//	40 Sessions     [u level, u after, u limit, u at least]
//	41 Outcomes     [u session id, b16? password, u from seq]
//	42 GetACL       [u level, s path, u at least]
//	43 Access       [u level, s path, s user, u permission, u at least]
//	44 Quotas       [u level, s path, u at least]
//	45 OwnedBy      [u level, s prefix, s after, u limit, u at least, u session id]
//	47 Namespaces   [u level, s path, s after, u limit, u at least]   containing path; all for "/"
//	48 Usage        [u level, s path, u at least]
//	49 Changes      [s path, b16 cluster, checkpoint, t stamps, t leases]   always linearizable; see MirrorBatch
//	50 Mirrors      [u level, s path, s after, u limit, u at least]   overlapping path
//	51 Find         [u level, s path, u at least, u as of, s after, u selection]
//	64 Ping         []
//	65 SetWatches   [u since zxid, [s data path…], [s exist path…], [s child path…]]
//	66 RemoveWatch  [u watch kind 1 data|2 child|3 persistent, s path, u watch id]
//	67 AddWatches   [[u watch id, u mode, u options, s path, u? since zxid]…]
//
// # Writes
//
// mode is 0 persistent, 1 ephemeral, 2 persistent sequential, 3 ephemeral sequential, 4 container,
// 5 persistent with TTL or 6 persistent sequential with TTL. ttl is in milliseconds, and is 0 for
// modes without a TTL. flags is a bit set; unknown bits fail with Unimplemented.
//
//	1  parents            also create missing parents, as persistent nodes without data
//	2  container parents  likewise, but as containers; cannot be combined with 1
//	4  if absent          if a node of any kind exists, change nothing and report that in the
//	                      result; cannot be combined with a sequential mode
//	8  keyed              the node is a queue item with a de-duplication key (feature level 16)
//	16 result             store a result of the queue item at path; needs mode 5, and cannot be
//	                      combined with other flags (feature level 17)
//
// Since feature level 16, provisional creates containers in place of persistent nodes, both for the
// node and for its missing parents. Each becomes permanent once its data or ACL is set. Lower levels
// ignore the field.
//
// acl is the access control list of the new node and of any parents created with it. It is nil for
// none, or an array of [u permissions, s scheme, s name] as defined by package access. SetACL
// replaces a node's ACL; its guard is nil or the ACL version. Clusters below the feature level that
// introduced access control reject SetACL, and a Create with an ACL, with Unimplemented.
//
// A guard is a precondition on the node being written. Even with a nil guard the node must exist.
//
//	guard        nil | i version | [i? version, u? czxid, u? mzxid, b? data, t absent]
//
// Nil fields are not checked; all others must match. Empty data matches a node without data. The
// errors are, in order of precedence: NoNode, BadVersion for the data version, and Mismatch for
// czxid, mzxid or data. Matching czxid ensures that the node has not been deleted and recreated,
// which is how a lock's token fences a write. absent requires that the node not exist (NodeExists).
// It is valid only in a check or condition, and only without other fields.
//
// An op is 1, 2, 3, 7, 8, 9, 13 or 15, with the body shown above, or one of the following, which
// are valid only within a Multi or Txn:
//
//	 4 check     [s path, guard]
//	12 read      [s path]
//
// A path is an absolute UTF-8 path of at most 32 KiB and 256
// names. It is either "/" or a sequence of names, each preceded by "/", with no trailing slash. A
// name must not be empty, "." or "..". It must not contain control characters (up to U+001F, U+007F
// to U+009F), private-use or special code points (U+D800 to U+F8FF, U+FFF0 to U+FFFF) or code
// points above U+FFFF. /zookeeper and its subtree are not writable, and /coxswain is reserved for
// the records defined by package access. An invalid path fails with BadArguments, and one that
// exceeds a limit with TooLarge.
//
// The path of a sequential node is a prefix. It may end in "/" and must leave space for 19 digits.
// The server appends the parent's counter, padded to at least ten digits, as in
// /queue/job-0000000007. The counter never decreases but may skip values. Since feature level 14,
// a queue's item gets a 19-digit number from the cluster instead (M-1).
//
// A container is deleted once its last child is deleted, or after five minutes without a child. A
// TTL node is deleted once it has no children and has not been set for its TTL. Either deletion may
// lag by a second or two. These times are measured on the cluster clock, which stops while there is
// no quorum.
//
// A Multi contains at most 1000 operations, each at least four bytes long. It is applied
// atomically, and each operation sees the effects of the preceding ones. A read returns a node's
// data and stat at that point, and does not fail if the node is absent. A transaction may read at
// most 1 MiB of data in total (TooLarge).
//
// A Txn applies its then branch if all conditions hold and its else branch otherwise, and the
// result reports which. Each branch is a multi, and each condition has the body of a check. A Txn
// fails if an operation in the chosen branch fails, or if a condition can never hold, for example
// because its path is invalid. The conditions and both branches may total at most 1000 entries.
//
// DeleteTree deletes a node and all its descendants. CopyTree copies the subtree at "from" to "to".
// The destination must not exist (NodeExists), and its parent must exist. MoveTree also deletes the
// source. The guard applies to the root of the source. The copies are new nodes whose czxid is the
// zxid of this write. Ephemeral nodes can be moved, keeping their owner, but not copied
// (BadArguments). Within one transaction, the operations that create parents or delete, copy or
// move trees may together create and delete at most 50,000 nodes (TooMany; a move counts each node
// twice) and create at most 64 MiB of paths and data (TooLarge).
//
// If a Create or Set has a sequence and version, the node's counters are raised to at least those
// values. Raising the sequence of an existing node needs permission to create its children. Since
// feature level 16, operation 23 of a transaction, [s path, i sequence], raises only the sequence. It
// changes neither the node's version nor its mzxid, and triggers no watch.
//
// If a Create has a lease, the new node is an etcd key that this lease owns. Clusters below feature
// level 16 ignore the field. It may be nil.
//
// A keyed Create stores the item's name in the TTL node QUEUE/.keys/KEY, with the key in hexadecimal.
// If that node exists, the Create changes nothing, and its result has the earlier item's path and
// reports that it existed. The transaction's Creates of the item's children are then skipped too.
//
// A result Create replaces the TTL node QUEUE/.results/NAME, where NAME is the item's original name.
// The node gets the item's ACL. Its data is the number of children that the item has had, a space,
// the item's current name, a newline, and the request's data.
//
// Incr adds delta to the decimal integer stored in a node and returns the sum. Empty data counts as
// 0. Non-numeric data fails with NotNumber, and a sum that does not fit in 64 bits with Overflow.
// If flag 4 is set and the guard is nil, a missing node is created as by Create, with the value
// delta; otherwise a missing node fails with NoNode. Clusters below the feature level that
// introduced Incr reply with Unimplemented.
//
// Operation 21 of a transaction, [s path, b bucket, i tokens, guard], draws from a token bucket, and
// is rejected at feature level 16. Operation 22, [s path, b request, guard], refills a bucket and
// reserves tokens. Its result also has a count. Package internal/schema/tokenbucket defines the
// request and the count. Since feature level 16, a request that reschedules reserved tokens also
// creates and deletes a child of the bucket, which triggers the waiters' child watches.
//
// KillSession ends another session as if it had expired. Its ephemeral nodes are deleted before the
// reply is sent, and its client is sent SessionExpired. If that client misses the goodbye, it
// assumes that its session is alive until the timeout passes. During that time only guards, such as
// a fencing token, protect against writes that it makes outside the killed session. A session
// cannot kill itself (BadArguments). An unknown session fails with NoSession.
//
// # Reads
//
// level selects the consistency of a read:
//
//	0  linearizable  sees every write acknowledged to any client before the read was sent
//	1  session       served from the server's local state, which may lag
//	2  at least      sees all transactions through the zxid in the "at least" field
//
// Reads are monotonic: none returns older state than the client has already seen. A read waits for
// its session's earlier writes and therefore sees them. A level 2 read is served immediately if the
// server has reached the zxid, and otherwise as a linearizable read; if the cluster has not reached
// the zxid either, the read fails with NotReached. Other levels ignore the "at least" field.
// Outcomes is always linearizable. Sync returns once the server has applied every write
// acknowledged before the Sync was sent; linearizable reads do not need it.
//
// Lists are paginated in bytewise order of names or paths. A page starts after the entry named by
// after, which need not still exist, and holds at most limit entries (0 means the maximum, 10,000).
// A page may be short even when more entries remain; the result's more field reports whether any
// do. Ephemerals lists the client's own ephemeral nodes at or below prefix: /a matches /a/b but not
// /ab, and "/" matches everything. OwnedBy lists the ephemeral nodes of another session that the
// client may read. Sessions lists all sessions in ascending ID order. A MultiRead contains at most
// 1000 parts, which are all read at one point in time. Its reply is limited to 2 MiB (TooLarge).
//
// List returns a node and all its descendants, parents before children and siblings in bytewise
// name order. All pages show the tree at the same zxid. The client requests the first page with "as
// of" 0 and gets the current tree, along with the "as of" value for later pages. The server builds
// those pages by undoing newer changes from its history. If the history does not go back far
// enough, the request fails with Compacted and the client must restart the listing. NoNode means
// that the node did not exist at that zxid. Level 1 is sufficient for later pages.
//
// Find is paginated like List and has the same result, but returns only a [Selection] of the
// subtree, whose root need not be readable. Selections 0 (FindTransient) and 1 (FindContenders)
// also return each selected node's ancestors within the subtree. An entry has a stat. It also has
// the node's data if the node is ephemeral or the data is at most 32 bytes. An unreadable node is
// listed only if it is the subtree's root or its parent is readable, and its entry has neither stat
// nor data. An unknown selection fails with Unimplemented. If the subtree's root is unreadable, the
// server searches only below the nodes that [FindRoots] would select.
//
// # Replies
//
//	reply    [u 0, u xid, i code, u zxid, result]
//
// Replies are sent in request order, except that a Ping reply may overtake others. zxid identifies
// the state that the reply reflects; for a write it is the zxid of its transaction. If code is 0,
// the result is:
//
//	Create       [s path, stat, t existed]        path includes any sequential suffix
//	Set, Exists  [stat]                           also SetACL
//	Incr         [i sum, stat]
//	DeleteTree   [i nodes deleted]
//	CopyTree     [s path, stat, i nodes created]  path and stat of the new root; also MoveTree
//	Get          [b data, stat]
//	Multi        [op result…]
//	Txn          [t held, u failed, [op result…]] failed: index of the first false condition, or 0
//	Children     [[entry…], t more, parent stat]  entry: s name, or [s name, stat?, b data]
//	Descendants  [i count]
//	Ephemerals   [[s path…], t more]              also OwnedBy
//	MultiRead    [[i code, result]…]              as for single reads; Children: one page of names
//	List         [[entry…], t more, u as of]      entry: s path, or [s path, stat?, b data, acl]
//	Sessions     [[session…], t more]
//	Outcomes     [t ended, u acked, u last, [[u seq, i code, u zxid, result]…], t more]
//	GetACL       [acl, stat]
//	Access       [identity, t required, t allowed, s why, s roles, s namespaces]   names separated by spaces
//	Quotas       [[s path, nodes, bytes, overhead…]…]   quotas on the path and its ancestors
//	overhead     [i used, i limit]   none, or five: metadata, sessions, outcomes, keys, one user's keys
//	nodes, bytes [i soft limit, i hard limit, i used]   a limit of 0 is unlimited
//	Namespaces   [[[s name, t no dns, i write rate, i watches, i sessions, i nodes, i bytes,
//	              i used nodes, i used bytes, i used sessions, i used watches]…], t more]
//	Usage        [[[s path, nodes, bytes]…], [[i interval ms, i requests, i mean latency µs]…]]
//	Changes      batch                            see MirrorBatch
//	Mirrors      [[mirror…], t more]              see MirrorState
//	others       []
//	op result    [u op, s path, stat?, t existed, i count, b data]   as of that operation
//	stat         [u czxid, u mzxid, u pzxid, i ctime ms, i mtime ms, i version, i cversion,
//	              i aversion, u owner, i data length, i children, u kind, i ttl ms]
//	identity     [s user, t administrator, [s scheme, s name]…]
//	session      [u id, s name, u server id, t attached, i timeout ms, i left ms, i ephemerals,
//	              u last seq, s user, s namespace]
//
// In a stat, kind is 0 persistent, 1 ephemeral, 2 container or 3 TTL, and owner is the session ID
// of an ephemeral node. An entry includes a stat and data only if the request asked for them.
//
// In an op result, path is the node's path, including the sequential suffix after a create, or the
// destination of a copy or move. stat is nil for ops 2, 4 and 7. For ops 1 and 15, existed reports
// whether the node already existed. For a read it reports whether the node exists; if not, the stat
// is all zeros. count is the number of nodes for ops 7, 8 and 9, and the sum for op 15. data is the
// data returned by a read.
//
// In a session, server id is the server that the session is, or was last, attached to. left is the
// cluster clock time remaining until a detached session expires, and 0 for an attached one.
//
// For any other code, the result is:
//
//	failure      [s path, i index, i actual, s detail, u reason]
//
// path is the node that caused the failure: the missing parent if a create fails with NoNode, and
// empty if the request is rejected as a whole. index identifies the failed operation of a multi; in
// a Txn it counts through the conditions, the then branch and the else branch, in that order.
// actual is the node's version for BadVersion, and the last consumed sequence number for Gap.
// detail names the rule or limit that was violated and what to do. reason is a [znode.Reason], and is
// omitted if it is 0 or the reply was recorded below feature level 16. Exists on a missing node fails
// with NoNode but still sets its watch.
//
// # Numbered writes
//
// A session numbers its writes 1, 2, 3… across all its connections. A write is applied only if its
// sequence number immediately follows the last one consumed. A session's writes are therefore
// applied in order and exactly once, however often they are sent.
//
//   - After reconnecting, the client resends all writes that have no reply, in order, with the same
//     numbers and contents. For a write that was already applied, the server returns the recorded
//     reply.
//   - A reply stays recorded until a later write acknowledges it. The client may have at most
//     window numbers in flight beyond its last ack, and must never resend a write that it has
//     acknowledged (Forgotten). A session's recorded replies are limited to about 1 MiB, so a few
//     large ones can cause WindowFull before window is reached. Each write should acknowledge all
//     replies received so far.
//   - Every reply, including a failure such as NoNode, consumes the write's number. The exceptions
//     are SessionExpired and the classes Resend and Elsewhere. After one of those, the number must
//     not be reused for a different write, because a duplicate of the original may still arrive.
//   - Gap means that an earlier write was lost. The client resends all requests, including reads,
//     starting at number actual+1. It uses new xids and ignores replies to the old ones. It handles
//     WindowFull the same way, with a higher ack.
//
// The reply to CloseSession is the last reply on the connection and is followed by a goodbye with
// code 0. The session's ephemeral nodes are deleted before it is sent.
//
// # Outcomes
//
// A session may end before its client receives the replies to its last writes. Given that session's
// password, Outcomes retrieves the recorded replies over another session's connection, in order and
// in pages, starting at "from seq". In the result, acked is the sequence number through which
// replies were acknowledged and discarded, and last is the sequence number through which writes
// were applied or permanently rejected. Thus write n
//
//   - was applied or rejected, and its reply is in the result, if acked < n ≤ last;
//   - was applied or rejected, and its reply was acknowledged, if n ≤ acked;
//   - has not been applied if n > last, and never will be if the session has ended.
//
// To get the next page, request the number after the last one returned. Replies are retained for 10
// minutes of cluster clock time after a session expires or is closed with unacknowledged replies,
// or less if very many sessions end. After that, Outcomes fails with NoSession, as it does for a
// wrong password.
//
// # Watches and events
//
//	event        [u 1, u zxid, u type, s path, u watch id, stat?, b data, u from, u first]
//
// type is 1 created, 2 deleted, 3 data changed, 4 children changed or 16 gap. A one-shot watch is
// set by a read and removed when it fires; its event either ends after path or has watch ID 0. A
// persistent watch is set by AddWatches and remains after firing; its events carry its ID. Watches
// belong to the connection. The watch limit in the Welcome covers both kinds together (TooMany).
//
// Events and replies form a single ordered stream. The event for a change precedes any reply that
// reflects that change or a later one. Events for active watches arrive in zxid order.
//
// Get and Exists set a data watch, and Children sets a child watch. Get and Children do so only on
// success. A data watch fires when its node is created, deleted or set. A child watch fires when
// its node is deleted or a child is created or deleted. Setting a watch is idempotent. If a
// deletion fires both watches on a path, the client receives a single event. RemoveWatch with kind
// 1 or 2 removes that watch from a path.
//
// When the head of a queue of sequential nodes is deleted, the event's field first is the czxid of
// the new head. The client that owns the new head then need not list the queue. A server may omit
// the field, and does so if the queue's nodes have different name prefixes.
//
// AddWatches sets persistent watches. The client chooses their IDs, which must be nonzero and
// unique on the connection (BadArguments). The node need not exist. mode selects the events:
//
//	1  persistent  the node is created, deleted or set (1, 2, 3), or a child is created or
//	               deleted (4)
//	2  recursive   the node or a descendant is created, deleted or set (1, 2, 3); the event
//	               carries the changed node's path
//
// options is a bit set. Option 1 adds the node's stat to events of types 1 and 3, and option 2 adds
// its data, both as of immediately after the change. Empty data may be omitted. Option 4 is
// ReportHidden. An unknown mode fails with BadArguments, and an unknown bit with Unimplemented.
// Each change produces one event per matching watch, and a transaction's events follow the order of
// its changes. A request may contain at most 4096 watches (TooMany). If it is rejected, none of
// them is set. RemoveWatch with kind 3 removes the watch with the given ID, ignoring the path, and
// no event for that watch follows the reply. An unknown watch fails with NoWatcher.
//
// If since is nil, the watch starts now. Otherwise since is a zxid that the cluster must have
// reached (NotReached), and the server replays the events for all later changes before it replies.
// Events for active watches may be interleaved with them. During the replay the server responds
// only to Ping. Even a Ping gets no reply until the replay ends if the client sent it after a
// write. The watches become active with the reply. An AddWatches resent after Gap or WindowFull
// finds its watches already active and gets the same reply.
//
// A server keeps a bounded history of recent changes. If the history does not go back to since, the
// watch receives a gap event, whose path is the watch's path. The events in the zxid range (from,
// zxid] are then missing, although the watch may have received the leading events of the first
// transaction in that range. The watch continues after zxid, and the client should reread whatever
// it needs. Active watches also receive a gap when the server catches up from a snapshot; one-shot
// watches then fire as they would after SetWatches without a history.
//
// # Resuming watches
//
// A zxid is complete for a watch once the client has received all of the watch's events through
// that zxid. An event does not complete its own zxid, because one transaction can produce several
// events. A one-shot watch becomes active with the reply to its read, and a persistent watch with
// the reply to its AddWatches. The rules are:
//
//   - Any reply with zxid z completes z for all active watches, including those that the request
//     set.
//   - An event with zxid z for an active watch completes z-1 for all active watches.
//   - A gap completes its zxid for its own watch only, whether or not the watch is active. After a
//     server catches up from a snapshot, gaps precede the other events.
//   - An event with zxid z for a persistent watch that is not yet active completes z-1 for that
//     watch only.
//   - The Welcome, and events that precede a SetWatches reply, complete nothing.
//
// No watch is active after a reconnect. The client restores its watches before sending any other
// request.
//
// The client restores one-shot watches with SetWatches. Data paths name nodes that existed when the
// watch was set, and exist paths name nodes that did not. since is the highest zxid that was
// complete for all of these watches. If the previous connection broke with a SetWatches
// outstanding, the client reuses that request's since instead. For each node that changed after
// since, the server sends the event before the reply and drops the watch; it sets the remaining
// watches. The event is the first one that the watch missed. If the history does not reach back to
// since, the server derives the event from the node's current stat. A deleted node has no stat, so
// its event has zxid since+1. A request may contain at most 4096 paths; further watches go in
// additional requests with the same since.
//
// The client restores persistent watches with AddWatches, passing each watch's complete zxid so
// that no event is lost. Only the newest transaction can be incomplete. Its events are redelivered,
// in the same order on every server, so the client counts the events that it received for the
// newest zxid and skips that many after resuming. It never skips a gap. Another process can also
// resume a watch from its complete zxid.
//
// # Heartbeats
//
// A session expires when its server receives no request from it for the session timeout, so an idle
// client must send a Ping at least every third of the timeout. Only complete frames count: a large
// request on a slow connection counts when its last byte arrives. A server that has lost contact
// with the quorum stops replying, and the client then connects to another server. A client may
// assume that its session is alive for one session timeout, measured on its own monotonic clock.
// The timeout counts from when the client first sent the newest request that got a reply on the
// current connection, not from when that reply arrived.
//
// # Goodbye
//
//	goodbye      [u 2, i code, s detail]
//
// A goodbye is the last frame on a connection. Code 0 follows the reply to CloseSession.
// SessionExpired means that the session has ended. SessionMoved means that another connection has
// attached the session, and the client must not take it back. If the Hello had attempt 0,
// SessionMoved also guarantees that writes without a reply were not applied and never will be; when
// the server cannot guarantee that, it sends LateAttempt instead. After any other code the client
// tries another server.
//
// # Codes
//
// The third column is the code's [Class]. resend means resend on this connection, elsewhere means
// resend on another server, and final means do not retry. Unknown codes are treated as refused.
//
//	   0  OK                       refused    the request succeeded
//	  -2  RuntimeInconsistency     refused    an operation after the one that failed in its multi, or an internal error of the server
//	  -5  MarshallingError         final      the bytes are not a message of this protocol; the server closes the connection
//	  -6  Unimplemented            refused    this server does not support the kind of request or operation, or this field
//	  -8  BadArguments             refused    an invalid path, mode, level, guard or other argument
//	-101  NoNode                   refused    the node, or the parent of a node to create, is absent
//	-102  NoAuth                   refused    the client lacks a permission on the node
//	-103  BadVersion               refused    the node's data version is not the expected one
//	-108  NoChildrenForEphemerals  refused    the parent of a node to create is ephemeral
//	-110  NodeExists               refused    the node to create, or the one that must be absent, exists
//	-111  NotEmpty                 refused    the node to delete has children
//	-112  SessionExpired           final      the session is unknown, closed or expired, or the password is wrong
//	-114  InvalidACL               refused    an invalid access control list
//	-115  AuthFailed               final      the user is unknown, the password, token or certificate is wrong, or the cluster requires a login
//	-118  SessionMoved             elsewhere  the session was attached to a newer connection
//	-121  NoWatcher                refused    the connection has no such watch
//	-125  QuotaExceeded            refused    the write would use more nodes or bytes than a quota allows
//	-127  Throttled                refused    the server has too much work and did not apply the write; retry later
//	-200  TooLarge                 refused    data, a path, a request or its reply exceeds its limit
//	-201  TooMany                  refused    more operations, nodes, paths, watches or ephemerals than the limit
//	-202  Gap                      resend     an earlier write has not arrived; retransmit from the number after `actual`
//	-203  WindowFull               resend     the session has too many unacknowledged replies; acknowledge some, then retry
//	-204  NoLease                  elsewhere  the server's lease has expired, so it cannot serve sessions
//	-205  LateAttempt              elsewhere  there was a newer attempt to attach this session
//	-206  Forgotten                final      the reply to this retransmitted write was acknowledged and discarded
//	-207  NoQuorum                 elsewhere  the server cannot reach a majority of the cluster; try another server
//	-208  NoSpace                  refused    a server has too little disk space or memory; only reads and writes that add no data are accepted
//	-209  Draining                 elsewhere  the server is shutting down; connect to another server
//	-210  ZxidAhead                elsewhere  the client has seen a later zxid: the server is behind, belongs to another cluster, or has lost data
//	-211  VersionMismatch          final      the server does not support the client's version of the protocol
//	-212  SlowConsumer             elsewhere  the client does not read its replies and events; the server closes the connection
//	-213  Busy                     elsewhere  the server has too many connections or too much work; try another server, or later
//	-214  Mismatch                 refused    the node exists, but its czxid, mzxid or data are not the expected ones
//	-215  NotReached               refused    the cluster has not reached the zxid of the read yet
//	-216  Compacted                refused    the server's history does not reach back to the zxid of the list; begin a new list
//	-217  NoSession                refused    the session in the request is unknown or forgotten, or its password is wrong
//	-218  NotNumber                refused    the data of the node to increment are not a whole number in decimal digits
//	-219  Overflow                 refused    the sum does not fit in 64 bits; nothing was added
//	-220  KeyReused                refused    the idempotency key was already used for a different request
//	-221  AlreadyApplied           refused    the operation with this idempotency key was applied before, at zxid `actual`
//
// All functions are safe for concurrent use. Append functions append to dst and return the extended
// slice, like the built-in append, and do not retain their arguments. Decoded requests own their
// memory by default; results that alias the input are documented as such. A Decoder or FrameReader
// must be used by one goroutine at a time. Package znode validates paths, versions and data, and
// package session validates write sequence numbers.
package wire
