// Package connlimit decides which connections a server admits. It has no locks, sockets or clocks.
//
//	Arrive ─┬─▶ Handshaking ──Hello──────────────────────────▶ Admitted ──▶ Leave
//	        └─▶ Excess ──Hello──▶ Pending ──Decide or Bind──▶
//
// A connection limit must not make a client lose a lock, so returning clients get priority. A
// connection that arrives at a limit is held as Excess until its Hello shows its [Class]. Once the
// log has verified the session's password, the connection replaces the session's previous one,
// which may be half-open. If there is no previous connection, the limits are raised according to
// the class. If there are too few descriptors for that, a [Holder] displaces the newest connection
// that holds no lock.
//
// A connection that has sent no Hello may be Evicted, so that idle sockets cannot lock clients out.
// The caller interrupts the evicted connection, which keeps its slot until [Table.Leave].
package connlimit
