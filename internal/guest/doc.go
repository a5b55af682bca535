// Package guest defines when a server accepts clients that have chosen to move to it.
//
// Servers are sized for clients that spread evenly, but the nearest server is often the same for all
// of them. A client that leaves a working server, its home, is therefore a guest at the next one and
// may only use spare capacity. It says so with wire.AsGuest or the Coxswain-Guest header.
//
// A server's load is the largest used fraction of any of its limits. The server admits guests up to
// [AdmitLoad]. Above [MaxLoad] it is crowded, and sends all of them back. The gap between the two
// keeps the last guest that was admitted from displacing the others. A namespace's limits count only for
// its own guests, so that one team cannot displace another's.
//
// A guest that loses its server for any reason reconnects at home as an ordinary client, and fails
// over from there. A busy cluster thus has the distribution that it would have had without moves.
package guest
