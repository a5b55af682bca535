// Package tenant shares one server among its tenants.
//
// [Scheduler] decides whose write is proposed next, so that a client with many pipelined writes
// does not delay other writers. [Accounts] holds the server-local limits and measurements of each
// namespace. [EffectOf] decides which writes are exempt from limits. Nothing here is replicated,
// and callers supply the time.
//
// # Scheduling
//
// Each namespace is one tenant, and so is each session outside a namespace. When a tenant, or a
// session within one, writes 16 times as much as another, all servers limit the writes in flight,
// until about a second after the lighter one's last write. The first write after a pause can
// therefore wait behind the existing backlog.
//
// The work that a server allows in flight is its window, which busy tenants share equally. The
// window grows with commit latency, and carries roughly 80,000 small writes or 160 MB per second at
// best. Heartbeats overtake held writes. Once a connection has more than 4 MiB or 4,096 writes
// held, the server stops reading from it and keeps its session alive.
//
// # Large writes
//
// A write over [bulk.SmallBytesMax] is scheduled even without contention, because it also needs
// permits from the [bulk.Window]. If it does not fit the window, it is sent in parts through its
// [Upload]. While permits are scarce, half of the bytes go to the write with the fewest bytes left.
// The other half go to the tenant that has waited longest, and within it to the connection that has,
// until that write is complete. A light writer therefore overtakes a bulk load, and yet no write is
// starved because of its size. Equal shares would finish every write late.
//
// A tenant's large writes do not count against its share of the window for small writes, nor the
// reverse.
//
// # Exempt writes
//
// A write is exempt from overload shedding, the write rate and the allowance for idempotency keys
// if it only
//
//   - deletes nodes or ends a session;
//   - shrinks values by more than a sixteenth;
//   - renews a TTL node with the same value; or
//   - turns a passing service instance critical.
//
// Exempt writes over 8 KiB are still held to the write rate, but counted separately.
//
// # Limits
//
//   - A transaction may exceed the write rate's burst. Smaller writes resume at once, at the rate.
//     The next one that exceeds the burst is throttled until the first is paid for.
//   - Setting an absent node and replaying an idempotency key count against a separate rate limit,
//     equal to the write rate. A write that [Continues] earlier work has another such limit, which
//     applies once the ordinary one is used up.
//   - A reconnecting session keeps its watches even above the limit, whereas a resumed HTTP stream
//     is told to retry.
//   - A ZooKeeper client logs in again after reconnecting, and keeps its session up to twice the
//     session limit. A new session that exceeds the limit expires.
package tenant
