// Package port serves etcd's v3 API, over gRPC and as JSON, on top of a [backend.Server].
//
//	connection ──┬─ only HTTP/2 ──▶ gRPC's server ───────────┬─▶ services ──▶ backend.Client
//	             └─ otherwise ────▶ net/http: JSON or gRPC ──┘
//
// A TLS client that offers both HTTP versions gets HTTP/2 from net/http, and may mix gRPC and JSON.
// All its responses are charged and limited like JSON.
//
// Both transports call the same handlers. The services validate requests as etcd does, and return
// its exact errors where it has one, because clients compare their text. The package keeps no data.
//
// Writes are a log command of their own and need no session. A lease renewal is a write, but like
// revocations and deletes it is exempt from write rates.
//
// # Memory
//
// A connection's charge covers 16 short calls, 16 deletes or releases, 2 streams, 1 lock waiter and
// 1 renewal stream. Each further call takes 12 KiB, each stream or waiter 24 KiB, and each renewal
// stream 32 KiB. At the memory limit, renewals, deletes and resumed watches are the last to be
// rejected. At the connection limit, connections that have not logged in are evicted.
//
// A call that gets no memory waits for up to 7 s for one of its connection's 16 free slots.
// Meanwhile 8 KiB and its unread request are charged to the memory for input, which on a full
// server is about 1/64 of the limit. The call is rejected at once if that is used up, or if the
// namespace's unread responses are about to be evicted. Streams and lock waiters do not wait.
//
// Requests of 16 KiB or more and responses of 4 KiB or more wait for memory. A waiting request
// takes 64 KiB, and is rejected if that does not fit either. A client that stops sending or reading
// is disconnected only when memory is short or it misses a ping; one that keeps sending requests
// then has 5 s more to read. Requests may use gzip, but responses do not.
//
// A stream collects about 128 KiB of events at a time, or one revision, and leaves the rest in the
// history until those are sent. Watchers with the same request and ID share the encoding of a large batch.
//
// # Watches at a limit
//
// A new watch that exceeds a limit is canceled. If its stream has no other watch, or belongs to a
// Node client, the stream then ends with Unavailable.
//
// A watch counts as resumed if its stream is less than 30 s old, and all watches on it have named a
// start revision. If a resumed watch exceeds the memory or watch limit, the stream ends with
// Unavailable after a second, so that the client tries another server. The connection is also
// closed if it is less than 30 s old. After a user and address have been rejected for 30 s, such
// watches are canceled like new ones.
//
// # Without a quorum
//
// The Go client's reads, and the renewals of the Go, Java and Node clients, fail before the usual
// 7 s so that the client tries another server. After 30 s, new requests fail at once with
// Unavailable. Calls that require a leader fail after 3 s, and lock waits and election observers
// after 30 s more.
//
// etcd's Go client makes 100 attempts at a read, grant or revocation. After 13 retries of one call
// have failed here, the port assumes that the client has no better server and delays further
// attempts: for up to 1 s each during the first 30 s of the outage, and then for 7 s as on etcd.
//
// Repeated revocations of one lease always count as retries. Other retries are recognized by their
// timing (see retries.go), and are held for at most two minutes from the first hold. Identical calls
// on one connection share those two minutes. The timing can mislead in both directions:
//
//   - A loop that repeats one read, without a deadline or under a shared one, is held if it returns
//     to this server every 20 to 60 ms. With three servers, that is a sleep of 10 to 30 ms. During
//     the first 30 s, so is a loop that returns after 270 to 310 ms, 520 to 560 ms, and so on.
//     Frequent independent reads of one key without deadlines are occasionally held for a moment.
//   - A call can go unrecognized if its client reaches several servers without a quorum, if
//     identical calls run beside it, or if the latency exceeds 30 ms. It then fails about 30 s into
//     the outage, or after about 2 s if it began later. The test for loops on a ticker fails an
//     occasional attempt at once, which brings that failure forward by 250 ms.
//
// # Revisions
//
// As in etcd, a header normally has the revision of the latest change to a key, so a watch on all
// keys reaches it.
//
// A header can name a revision without an event, until a key changes again. That follows an upgrade
// to level 12 or 13, a break in history, or a write that deletes over 256 KiB of key names or
// changes over 4 MiB.
//
// A header's revision works for reads and watches, including prev_kv, until the next change to a
// key has left the history. Retaining these revisions takes up to 16 MiB in addition to the
// history, for all namespaces together; beyond that, the largest one expires. The revision of a
// write that changes over 4 MiB is usable only while it is in the history; later headers name the
// next revision.
//
// A watch can start at the last change to its range even if that has left the history, unless it
// needs that change's prev_kv. Idle clients do so when they reconnect. A watch that requests
// progress notifications gets one every minute, and resumes from the latest.
//
// Creating a watch without a start revision takes one round trip to a quorum, shared by requests
// that arrive together. The watch also sees the writes that its server received after the request.
// As in etcd, the Go client resumes a watch that has had no event at the revision of its created
// response, so after a reconnect it can report the change with that revision.
//
// Changes to keys are retained longer than the rest of the history; see package watch. A read at
// such a revision gets the compaction error if it would visit too many changes. --history-age also
// limits their age. A snapshot does not record ages, so after one is loaded they can last up to
// that long again.
//
// The recent changes in a snapshot are at most 8 MiB larger than the data, and number up to 65,536.
// Older changes to keys follow until the keys' changes have that size too. These limits grow with a
// --history-size above 64 MiB. For five seconds after a large deletion of watched keys, the history
// may grow to twice its size, so that the watchers can read the deletion.
//
// # Other details
//
//   - A client that requires a leader gets "no leader" instead of Unavailable if the server knows
//     none.
//   - Without --advertise-etcd-addr, MemberList gives --etcd-addr. A wildcard is replaced by the
//     Raft address's host, or by the IP address that the client reached if Raft is on loopback.
//   - Servers remember deletions for up to 8,192 keys or prefixes, in 2 MiB. Beyond that they merge
//     the keys of the busiest prefixes; see package deletions.
//   - An unknown enum name in JSON is an error.
//   - Metrics count requests under the kinds get, set, delete, create, transaction, exists and
//     children. The audit log lists the nodes that a request changed, except for renewals.
//   - Unlike a native set, a put that shrinks a value is not exempt from write rates.
//
// # Reliance on gRPC's internals
//
// The memory budget needs more than gRPC documents. A test fails when gRPC's version changes, so that
// these assumptions are checked again.
//
//	Assumption                                                      Used in     If it breaks
//	the transport stream implements rawStream                       input.go    every call panics
//	a stream buffers at most backend.UnreadBytesMax unread          input.go    waiting requests are undercharged
//	a buffer above 1 KiB returns to its pool once it is written     output.go   responses stay charged
//	the parts of a message are freed one by one, in order           output.go   slow readers are evicted
//	a message that races with a reset is never freed                output.go   nothing; it is freed once
//	a handler's peer has the connection's own LocalAddr value       call.go     every call panics
//
// Over net/http, the connection's HTTP/2 window exceeds the 4 MiB that Go documents as the maximum. A
// test checks that it takes effect, because waiting requests would otherwise block the others.
//
// # Minor differences from etcd
//
//   - An unknown comparison is an error, and an empty transaction is never serializable.
//   - A sort target without an order sorts before the limit applies. Keys-only results include the
//     lease, as in etcd 3.5.
//   - Locking again with the same lease rewrites the key and keeps its place. A waiter whose lease
//     expires gets an error at once.
//   - MemberList waits up to two seconds for a silent member, and lacks the URL of one that has been
//     down since this server started.
package port
