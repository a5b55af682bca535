// Package budget accounts for the unreplicated memory that clients make one server hold.
//
//	Pool ──▶ one account per namespace ──▶ Holder: a connection, an HTTP request, a shared cache
//
// An account may only take a multiple of what is still free in the pool. A namespace therefore
// reaches its own limit while memory remains for the others, without fixed shares that would
// leave most of the pool idle.
//
//	Kind       Limit per account        At the limit
//	Resident   3 × free                 new connections, watches and streams are refused
//	Input      1 × free                 large requests wait
//	Output     1 × free                 large responses wait
//	           3 × free                 holders are evicted at once, because events cannot wait
//
// While an account is at its Input or Output limit, those of its holders that have been blocked on
// their client for [StallMax] are evicted. Resident memory takes precedence over the other kinds,
// which drain. Usage below [Quantum] is part of a holder's fixed cost, so small requests neither
// wait nor take a lock.
//
// Holders that share an immutable buffer pin it, and their account pays for it once.
//
// All methods are safe for concurrent use. The pool's lock is a leaf in any lock order.
package budget
