// Package wire is the protocol between clients and servers, as pure functions over bytes. This page specifies it completely.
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
// A frame is a length of four bytes, big-endian, and a body of that many bytes, at least 1. A body is exactly one message. Before the Welcome it has
// at most HelloFrameMax bytes (4 KiB), then at most FrameMax (2 MiB) to the server and ReplyFrameMax (4 MiB) to the client.
//
// The server skips a request above FrameMax and up to DiscardMax (64 MiB) and answers it with TooLarge; the connection goes on. A longer frame, an
// empty frame and a body that is not a message end the connection, with a goodbye of MarshallingError if possible.
//
// # Encoding
//
// Values are a subset of msgpack: nil, booleans, integers, strings (str), binary data (bin) and arrays. Maps, floats, extensions and timestamps are
// refused. Encoders should use the shortest form of integers and lengths; decoders accept all forms. The type of the field decides whether an integer
// is signed, not its msgpack format. A string may hold any bytes; paths are validated later. Binary data may be nil, which means empty, except for
// fields written b?. Only clients of ZooKeeper tell nil from empty data of a node.
//
// A message is an array of fields in a fixed order, at most 32. New versions only add fields at the end. A decoder skips fields that it does not know
// (with arrays nested up to 16 deep). Missing fields at the end have the zero value of their type: 0, false, the empty string, the empty list, nil.
// The meaning of a field never changes. The same holds for arrays inside messages, except lists.
//
// Some fields are mandatory: magic and version of a Hello; the first four fields of a request; and in the body of a request, an operation or a part
// everything up to its first path, or up to its ids and password.
//
// Below, u is an unsigned integer of up to 64 bits, i a signed one, s a string, b binary data, b16 binary data of 16 bytes, t a boolean, x? is x or
// nil, and [x…] a list of any length. Without a question mark nil is an error, except for binary data. No number means "any", and -1 neither.
//
// # Handshake
//
// The client sends the first message, a Hello, within 5 seconds after connecting.
//
//	Hello    [s "coxswain", u version, u capabilities, u session id, b16? password, i timeout ms, u attempt,
//	          u last zxid, s name, s user, s secret]
//	Welcome  [i code, u version, u capabilities, u server id, u session id, b16? password, i timeout ms, u zxid,
//	          u last seq, limits, s detail, b16 cluster, s health (see HealthMagic)]
//	limits   [u frame bytes, u data bytes, u ops, u window, u watches, u page]
//
// Session id 0 opens a new session. The Welcome has its id and its password, which the server does not store. Any other id, with its password,
// attaches that session to this connection; the Welcome then has nil instead of the password. The Hello has the timeout that the client wishes, the
// Welcome the one that it gets: from one second to ten minutes.
//
// attempt numbers the Hellos of a session: 1 for the one that opens it, and one more for each later Hello, whether the one before was answered or
// not. The server refuses an attempt that is lower than one it knows (LateAttempt), so that a delayed Hello cannot take the session back. If the same
// attempt comes again on another connection to the same server, the session is attached to that connection. With attempt 0 the server takes the next
// number itself: for sessions that several processes have in turn.
//
// last zxid is the highest zxid that the client has received. A server that is behind it waits, or refuses the client (ZxidAhead), so that the client
// never sees older data than before. name describes the client to operators, in at most 128 bytes. user logs in with secret, a password or token;
// without it the client is the user in its certificate, or nobody. Only its user can attach a session.
//
// version is 1, or StaleVersion. A server that does not know the client's version ignores the fields after it and answers VersionMismatch with its own
// version. A version has at most 32 bits. capabilities is a set of bits for optional features; both sides use those that both have
// set, and ignore unknown bits. Version 1 has none.
//
// With a code other than 0 the server refuses the client and closes the connection. The class of the code says what to do, detail
// explains it. zxid is that of the attachment, and not below anything that the client has seen. last seq is the number of the last
// write of the session that was applied or refused for good. cluster is the identity of the cluster, if it has one. If it was another one
// in an earlier Welcome of the session, the client has reached a wrong cluster: the session may be alive elsewhere, whatever the code.
//
// The client must respect the limits: the largest request and the largest data of a node, in bytes; operations in one multi or
// transaction; writes whose replies are not acknowledged; watches of one connection; entries of one page.
//
// # Requests
//
//	request  [u kind, u xid, u seq, u ack, body, b trace]
//
// xid is a number of the client's choice, unique on its connection; the reply repeats it. seq is the number of a write; writes are the
// kinds below 32. It is 0 for other requests. ack, in writes only, acknowledges the replies of all writes up to that number. The body
// may be left out if all its fields are zero. trace is for servers that record traces; see Trace.
//
//	 1 Create       [s path, b data, u mode, i ttl ms, acl, u flags]
//	 2 Delete       [s path, guard]
//	 3 Set          [s path, b data, guard]
//	 5 Multi        [[u op, op body]…]
//	 6 CloseSession []
//	 7 DeleteTree   [s path, guard]
//	 8 CopyTree     [s from, s to, guard]
//	 9 MoveTree     [s from, s to, guard]
//	10 Txn          [[[s path, guard]… conditions], [[u op, op body]… then], [[u op, op body]… else]]
//	11 KillSession  [u session id]
//	13 SetACL       [s path, guard, acl]
//	14 Import       [u import id, u part, t last, u zxid, [node…]]; see ImportPart
//	15 Incr         [s path, i delta, guard, u mode, i ttl ms, acl, u flags]
//	16 Keyed        [s key, s operation, u kind, body]; see Idempotency
//	18 RotateToken  [s name, b32 hash, i lifetime ms, i grace ms]; see Rotation
//	32 Get          [u level, s path, t watch, u at least]
//	33 Exists       [u level, s path, t watch, u at least]
//	34 Children     [u level, s path, t watch, s after, u limit, t with stat, u at least, t with data]
//	35 Descendants  [u level, s path, u at least]
//	36 Ephemerals   [u level, s prefix, s after, u limit, u at least]
//	37 MultiRead    [u level, [[u kind 32|33|34, s path]…], u at least]
//	38 Sync         []
//	39 List         [u level, s path, s after, u limit, t with stat, t with data, u at least, u as of, t with acl]
//	40 Sessions     [u level, u after, u limit, u at least]
//	41 Outcomes     [u session id, b16? password, u from seq]
//	42 GetACL       [u level, s path, u at least]
//	43 Access       [u level, s path, s user, u permission, u at least]
//	44 Quotas       [u level, s path, u at least]
//	45 OwnedBy      [u level, s prefix, s after, u limit, u at least, u session id]
//	47 Namespaces   [u level, s path, s after, u limit, u at least]   the one that contains path; all for "/"
//	48 Usage        [u level, s path, u at least]
//	64 Ping         []
//	65 SetWatches   [u since zxid, [s data path…], [s exist path…], [s child path…]]
//	66 RemoveWatch  [u watch kind 1 data|2 child|3 persistent, s path, u watch id]
//	67 AddWatches   [[u watch id, u mode, u options, s path, u? since zxid]…]
//
// # Writes
//
// mode is 0 persistent, 1 ephemeral, 2 persistent sequential, 3 ephemeral sequential, 4 container, 5 persistent with TTL, 6 persistent sequential
// with TTL. ttl is in milliseconds, and 0 for modes without a TTL. flags is a set of bits; others than these are answered Unimplemented:
//
//	1  parents            create missing parents too, as persistent nodes without data
//	2  container parents  the same, as containers; not together with 1
//	4  if absent          if the node exists, of whatever kind, change nothing and say so in the result; not with
//	                      a sequential mode
//
// acl is the access control list of the new node, and of the parents that are created with it: nil for none, or an array of [u permissions, s
// scheme, s name] as in package access. SetACL replaces the list; its guard is nil or the version of the list. Clusters below the feature level of
// access control answer both with Unimplemented.
//
// A guard is the condition of a write on its node, which must exist in any case:
//
//	guard        nil | i version | [i? version, u? czxid, u? mzxid, b? data, t absent]
//
// nil fields are not checked; all others must match. Empty data matches a node without data. Errors, in this order: NoNode, BadVersion for the data
// version, Mismatch for czxid, mzxid and data. A czxid requires that the node was not deleted and created again: so a write is fenced with the token
// of a lock. absent requires that the node does not exist (NodeExists); it is allowed only in a check or a condition, without other fields.
//
// An op is 1, 2, 3, 7, 8, 9, 13 or 15 with the body above, or one that exists only inside a Multi or a Txn:
//
//	 4 check     [s path, guard]
//	12 read      [s path]
//
// A path is absolute UTF-8 of at most 4096 bytes and 256 names: "/", or names with a "/" before each and none at the end. A name is not empty, "."
// or "..". It has no control characters (up to U+001F, U+007F to U+009F), no private-use or special code points (U+D800 to U+F8FF, U+FFF0 to
// U+FFFF) and none above U+FFFF. Nothing can be written at or below /zookeeper and /coxswain. A path that breaks a rule is answered BadArguments,
// one above a limit TooLarge. The path of a sequential node is a prefix, may end with "/", and must leave room for 19 digits. A counter of the
// parent is appended, with at least ten digits, as in /queue/job-0000000007. The counter never decreases and may skip numbers.
//
// A container is deleted when its last child was deleted, or when it had no child for five minutes. A node with a TTL is deleted when it has no
// children and was not set for its TTL. Both may take a second or two longer. The time is that of the cluster clock, which stands still without a
// majority.
//
// A Multi has at most 1000 operations, of at least four bytes each. It is applied as a whole or not at all, and each operation sees the changes of
// those before it. A read returns the data and the stat of a node at that point; it does not fail if the node is absent. The data that one
// transaction reads have at most 1 MiB together (TooLarge).
//
// A Txn applies one of two multis: then if all conditions hold, otherwise else. A condition has the body of a check. The result says which branch
// was applied. Errors are those of the operations of that branch, and conditions that can never hold, such as one with an invalid path. Conditions
// and both branches have at most 1000 entries together.
//
// DeleteTree deletes a node and everything below it. CopyTree creates the same nodes at to, which must be absent (NodeExists) and whose parent
// must exist. MoveTree does the same and deletes the original. The guard is for the top node of the original. The copies are new nodes: their
// czxid is that of this write. Ephemeral nodes can be moved, and keep their session, but not copied (BadArguments). All operations of one
// transaction that create parents, or delete, copy or move trees, may create and delete at most 50,000 nodes (TooMany; a move counts each node
// twice), and create at most 64 MiB of paths and data (TooLarge).
//
// Incr adds delta to the number in a node and returns the sum. The number is the node's data in decimal digits, and 0 if there are no data. Other
// data are answered NotNumber, and a sum beyond 64 bits Overflow. If flags has the bit 4 and the guard is nil, an absent node is created as by
// Create, with delta as its number; otherwise it is answered NoNode. Clusters below the feature level of Incr answer Unimplemented.
//
// KillSession ends another session as if it had expired. When the reply comes its ephemeral nodes are deleted. Its client gets SessionExpired. If
// that does not reach the client, it relies on its session until its timeout; only guards protect against its writes elsewhere. A session cannot
// kill itself (BadArguments). An unknown session is answered NoSession.
//
// # Reads
//
// level is how fresh a read must be:
//
//	0  linearizable  it sees every write that was acknowledged, to any client, before the read was sent
//	1  session       the server may be behind
//	2  at least      it sees the transaction with the zxid in at least, and all before it
//
// No read shows older data than the client has seen before. A read waits for earlier writes of its session, so it sees them. A read of level 2 is
// answered at once if the server has reached that zxid, and otherwise like a linearizable one; if the cluster has not reached it either, the
// answer is NotReached. The other levels ignore the field at least. Outcomes is linearizable. Sync is answered when the server has applied every
// write that was acknowledged before Sync was sent; linearizable reads do not need it.
//
// Lists come in pages, in the byte order of names or paths. A page begins after the entry after, which need not exist any more, and has at most
// limit entries (0: 10,000, the maximum). It may have fewer although there are more, as the result says. Ephemerals lists the client's own nodes at
// or below prefix: /a includes /a/b but not /ab, and "/" all. OwnedBy lists those of another session that the client may read. Sessions lists all
// sessions by ascending id. A MultiRead has at most 1000 parts, and is answered at one point in time, in a frame of at most 2 MiB (TooLarge).
//
// List lists a node and everything below it, each node before its children, and siblings in the byte order of their names. All pages show the tree
// at the same zxid. The first page is requested with as of 0, and shows the current tree; its result has the value of as of for the later pages.
// For these the server undoes newer changes with its history of recent changes. If that does not reach back far enough, the answer is Compacted,
// and the client begins a new list. NoNode means that the node was absent at that zxid. Level 1 is sufficient for later pages.
//
// # Replies
//
//	reply    [u 0, u xid, i code, u zxid, result]
//
// Replies come in the order of the requests; only those to Ping may come earlier. zxid is that of the state that the reply shows, for a write that
// of its transaction. The result, when code is 0:
//
//	Create       [s path, stat, t existed]        the path of a sequential node has its digits
//	Set, Exists  [stat]
//	Incr         [i sum, stat]
//	DeleteTree   [i nodes deleted]
//	CopyTree     [s path, stat, i nodes created]  of the new top node; the same for MoveTree
//	Get          [b data, stat]
//	Multi        [op result…]
//	Txn          [t held, u failed, [op result…]] failed: the index of the first condition that did not hold, else 0
//	Children     [[entry…], t more, stat]         entry: s name, or [s name, stat?, b data]; the stat is the parent's
//	Descendants  [i count]
//	Ephemerals   [[s path…], t more]              the same for OwnedBy
//	MultiRead    [[i code, result]…]              for each part, as for a single read; Children: one page of names
//	List         [[entry…], t more, u as of]      entry: s path, or [s path, stat?, b data, acl]
//	Sessions     [[session…], t more]
//	Outcomes     [t ended, u acked, u last, [[u seq, i code, u zxid, result]…], t more]
//	GetACL       [acl, stat]
//	Access       [identity, t required, t allowed, s why]
//	Quotas       [[s path, nodes, bytes]…]        those at and above the path; both are [i soft limit, i hard limit, i used], 0: no limit
//	Namespaces   [[[s name, t no dns, i write rate, i watches, i sessions, i nodes, i bytes,
//	              i used nodes, i used bytes, i used sessions, i used watches]…], t more]
//	Usage        [[[s path, nodes, bytes]…], [[i interval ms, i requests, i mean latency µs]…]]
//	others       []
//	op result    [u op, s path, stat?, t existed, i count, b data]   one for each operation, at its point of the transaction
//	stat         [u czxid, u mzxid, u pzxid, i ctime ms, i mtime ms, i version, i cversion, i aversion, u owner,
//	              i data length, i children, u kind, i ttl ms]
//	identity     [s user, t administrator, [s scheme, s name]…]
//	session      [u id, s name, u server id, t attached, i timeout ms, i left ms, i ephemerals, u last seq, s user, s namespace]
//
// kind is 0 persistent, 1 ephemeral, 2 container, 3 TTL. owner is the session id of an ephemeral node. An entry has a stat and data if the request
// asks for them. In an op result, path is that of the node: with its digits after a create, the new one after a copy or move. stat is nil for 2, 4
// and 7. existed says for 1 and 15 that the node existed before, and for a read that it exists; if it does not, all numbers of the stat are 0.
// count is the number of nodes for 7, 8 and 9, and the sum for 15. data is that of a read. The server of a session is the one to which it is
// attached, or was last. left is the time on the cluster clock after which the session expires unless it is attached again; 0 while it is
// attached.
//
// With any other code:
//
//	failure      [s path, i index, i actual, s detail]
//
// path is the node that caused the failure; for NoNode of a create the missing parent; empty if the whole request is refused. index is the
// operation of a multi; in a Txn it counts through the conditions, then and else. actual is the node's version for BadVersion, and the last used
// number for Gap. detail says which rule or limit was broken, and what to do. Exists of an absent node is answered NoNode, and sets its watch.
//
// # Numbered writes
//
// A session numbers its writes 1, 2, 3… across all its connections. A write is applied only if its number is one more than the last used number.
// So the writes of a session are applied in order and exactly once, even if they are sent several times:
//
//   - After reconnecting, a client sends all writes without a reply again, in order, with the same numbers and contents. If a write
//     was applied before, the server sends the recorded reply.
//   - A reply is recorded until the ack of a later write covers it. A client has at most window numbers above its last ack in flight,
//     and never sends a write again that it has acknowledged (Forgotten). A session has about 1 MiB for recorded replies, so a few
//     large ones lead to WindowFull before window is reached. Acknowledge all received replies in each write.
//   - Every reply uses up the number of its write, also a refusal such as NoNode. The exceptions are SessionExpired and the classes
//     Resend and Elsewhere. The number of a write with such an answer must not be used for another write, because a copy may still
//     arrive.
//   - Gap means that an earlier write was lost. The client sends all requests from the number after actual again, including reads,
//     with new xids, and ignores replies to the old xids. It does the same after WindowFull, with a higher ack.
//
// The reply to CloseSession is the last one of a connection, followed by a goodbye of code 0. When it comes, the session's ephemeral nodes are
// deleted.
//
// # Outcomes
//
// A session may end before its client has received the replies to its last writes. With the password of that session, Outcomes returns the
// recorded replies on the connection of another session: those of the writes from from seq on, in order and in pages. Replies up to acked were
// acknowledged and are not kept; writes up to last were applied or refused for good. So write n
//
//   - was applied or refused, and its reply is in the result, if acked < n ≤ last;
//   - was applied or refused, and its reply was acknowledged, if n ≤ acked;
//   - will never be applied if n > last and the session has ended, and may still be applied if it has not.
//
// The next page is requested from the number after the last one in the result. Replies are kept for 10 minutes on the cluster clock after a
// session has expired, or was closed with unacknowledged replies, and for a shorter time if very many sessions end. After that the answer is
// NoSession, as for a wrong password.
//
// # Watches and events
//
//	event        [u 1, u zxid, u type, s path, u watch id, stat?, b data, u from, u first]
//
// type is 1 created, 2 deleted, 3 data changed, 4 children changed, 16 gap. A one-shot watch is set by a read and removed when it fires; its event
// ends with the path, or has watch id 0. A persistent watch is set by AddWatches and stays; each of its events has its id. Watches belong to the
// connection. The limit in the Welcome is for both kinds together (TooMany).
//
// Events and replies are in one order. The event about a change comes before every reply that shows that change or a later one. Events of active
// watches come in the order of their zxids.
//
// Get and Exists set a data watch, Children a child watch; Get and Children only if they succeed. A data watch fires when its node is created,
// deleted or set, a child watch when its node is deleted or a child is created or deleted. Setting a watch twice has the effect of setting it
// once. If a deletion fires both watches of a path, the client gets one event. RemoveWatch of kind 1 or 2 removes the watch of a path.
//
// If the first one in a line of sequential nodes was deleted, first is the czxid of the one that is first now: its client need not list the line. A
// server may leave it out, as it does if the line has nodes of several names.
//
// AddWatches sets persistent watches. The client chooses their ids, which are not 0 and unique on the connection (BadArguments). The node need not
// exist. mode is
//
//	1  persistent  the node is created, deleted or set (1, 2, 3), or a child is created or deleted (4)
//	2  recursive   the node or any node below it is created, deleted or set (1, 2, 3); the event has that node's path
//
// and options is a set of bits: 4 is ReportHidden;
// with 1 events of types 1 and 3 have the node's stat, with 2 its data, both as of right after the change. Empty
// data may be left out. An unknown mode is answered BadArguments, an unknown bit Unimplemented. Each change causes one event for each watch that
// it concerns; the events of a transaction are in the order of its changes. A request has at most 4096 watches (TooMany). If it is refused, none
// of them is set. RemoveWatch of kind 3 removes the watch with that id, whatever the path; no event of it follows the reply. For an unknown watch
// the answer is NoWatcher.
//
// If since is nil, a watch begins now. If it is a zxid, which the cluster must have reached (NotReached), the server first sends the events of all
// later changes, before the reply; events of active watches may come between them. Meanwhile it answers only Ping, and not even that after a
// write. The watches are active from the reply on. An AddWatches that is sent again after a Gap or WindowFull finds its watches active and is
// answered as before.
//
// A server keeps a limited history of recent changes. If that does not reach back to since, the watch gets a gap: the events after from and up to
// zxid are missing, except perhaps the first ones of the first transaction after from. path is that of the watch. The watch goes on after zxid,
// and the client reads again what it needs. Active watches get a gap too when the server itself was brought up to date by a snapshot; one-shot
// watches then fire as after a SetWatches.
//
// # Resuming watches
//
// A zxid is complete for a watch when the client has all events of the watch up to and including that zxid. An event does not make its own zxid
// complete, because a transaction can cause several events. A one-shot watch is active once its read is answered, a persistent one once its
// AddWatches is. Then:
//
//   - A reply with zxid z, to any request, makes z complete for all active watches, including those that the request has set.
//   - An event with zxid z of an active watch makes z-1 complete for all active watches.
//   - A gap makes its zxid complete for its own watch only, active or not. When a server was brought up to date by a snapshot, the
//     gaps come before the other events.
//   - An event with zxid z of a persistent watch that is not active yet makes z-1 complete for that watch only.
//   - The Welcome, and the events before the reply to a SetWatches, make nothing complete.
//
// After reconnecting no watch is active. Before any other request the client sends:
//
// SetWatches for its one-shot watches. Nodes of data paths existed when they were watched, those of exist paths were absent. since is the highest
// zxid that was complete for all of these watches, or, if the last connection broke before all its SetWatches were answered, the since of those.
// For each node that has changed after since, the event comes before the reply, and the watch is removed; the others are set. For a deleted node
// the event has the zxid since + 1. A request has at most 4096 paths; more watches need several requests with the same since.
//
// AddWatches for its persistent watches, each with the zxid that is complete for it. So it misses no event. Only the newest transaction may be
// incomplete: its events come again, and in the same order from every server. So the client counts the events that it has received of the newest
// zxid, and skips as many of that zxid now, but no gap. Another process can continue a watch from the complete zxid too.
//
// # Heartbeats
//
// A session expires when its server has received no request for its timeout, so an idle client sends a Ping at least every third of the timeout.
// Only complete frames count: a large request on a slow connection counts when its last byte has arrived. A server that has lost contact with the
// majority does not answer; the client then connects to another server. A client may rely on its session until its timeout has passed since it
// first sent the newest request that was answered on its current connection, on its own monotonic clock. The time of the reply does not matter.
//
// # Goodbye
//
//	goodbye      [u 2, i code, s detail]
//
// A goodbye is the last frame of a connection. Code 0 follows the reply to CloseSession. SessionExpired ends the session. SessionMoved means that
// another connection has attached it: a client must not take its session back from another one. If the Hello had attempt 0, writes without a reply
// were not applied then, and never will be; where that is not certain, the code is LateAttempt. After other codes the client tries another server.
//
// # Codes
//
// resend: send again on this connection. elsewhere: connect to another server and send again. final: do not send again. Unknown: refused.
//
//	   0  OK                       refused    the request was carried out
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
//	-127  Throttled                refused    the server has too much work and has not carried out the write; send it again later
//	-200  TooLarge                 refused    data, a path, a request or its reply exceeds its limit
//	-201  TooMany                  refused    more operations, nodes, paths, watches or ephemerals than the limit
//	-202  Gap                      resend     an earlier write has not arrived; send again from the number after `actual`
//	-203  WindowFull               resend     the session has too many unacknowledged replies; acknowledge some, then send again
//	-204  NoLease                  elsewhere  the server's lease has expired, so it may not answer sessions
//	-205  LateAttempt              elsewhere  there was a newer attempt to attach this session
//	-206  Forgotten                final      a write came again whose reply was acknowledged and is no longer kept
//	-207  NoQuorum                 elsewhere  the server cannot reach a majority of the cluster; try another server
//	-208  NoSpace                  refused    a server has too little disk space or memory; only reads and writes that need no room are accepted
//	-209  Draining                 elsewhere  the server is shutting down; connect to another server
//	-210  ZxidAhead                elsewhere  the client has seen a later zxid: the server is behind, or it is another cluster, or the cluster has lost data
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
// All functions may be called from any goroutine. Append functions append to dst and return it, like append, and do not keep their
// arguments. Decoded requests own their memory; if a result aliases the input, its documentation says so. A Decoder or a FrameReader
// belongs to one goroutine at a time. Package znode validates paths, versions and data, and package session the numbers of writes.
package wire
