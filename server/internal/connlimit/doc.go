// Package connlimit decides which connections a server admits. It has no locks, sockets or clocks.
//
//	Arrive ─┬─▶ Handshaking ──Hello──────────────────────────▶ Admitted ──▶ Leave
//	        └─▶ Excess ──Hello──▶ Pending ──Decide or Bind──▶
//
// A limit must not cost a lock, so it makes room for clients that return. A connection that arrives at
// a limit is held as Excess until its Hello shows its [Class]. A session then takes the place of its
// previous connection, which may be half-open, once the log has verified its password. If it has none,
// its class raises the limits. If the descriptors do not allow that, a [Holder] takes the place of the
// newest connection that holds no lock.
//
// A connection that has sent no Hello may be Evicted, so that idle sockets cannot lock clients out.
// The caller interrupts such a victim, whose slot lasts until it leaves.
package connlimit
