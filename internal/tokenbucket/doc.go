// Package tokenbucket is the token bucket that the cluster refills for recipes.RateLimiter. It is
// part of Apply since feature level 14, so any change to its results needs a new level.
//
// A reservation subtracts its tokens at once. A negative level is debt, and the caller sleeps until
// the refill has paid its part, as in golang.org/x/time/rate. Callers are thus served in log order,
// and one that hangs delays nobody.
//
// # Cancellation
//
// Tokens are numbered in the order in which they refill, so those below Taken + Level are due. The
// limit holds because each number is used once, when it is due but at most a burst old.
//
// A canceled reservation frees its numbers, and a new one gets the earliest that fit. Without that,
// callers that keep giving up would leave ever more debt, and nobody would be served.
//
// # Time
//
// The cluster clock is reliable, but moves in steps of half a second. The timestamps of log entries
// are precise, but a server's wall clock may be wrong. A bucket therefore follows the timestamps
// while that keeps it within the cluster clock's slack, and the cluster clock otherwise. Like a
// TTL, it does not count the time for which the cluster is down.
//
// The cluster clock says nothing about a bucket that another cluster or a client refilled last. Its
// first refill relies on timestamps alone, so a wrong clock can fill it once.
//
// # Older clients
//
// Clients before 0.9.0 refill the bucket themselves, and know nothing of debt. Their first write
// compares the node's mzxid. Apply runs [Yield] just before it, so that the comparison fails:
//
//	Refilled by        Reserve                          An older client's write
//	the cluster        is served                        fails, and the bucket yields
//	the cluster, but   grants nothing                   fails; if the debt is paid,
//	yielding                                            clients refill from now on
//	clients            fails with ErrClientsRefill      succeeds
//
// An older client that never sees enough tokens does not write, but queues below the bucket. A
// reservation yields to that too.
//
// Five minutes after the latest Yield, a reservation takes the bucket over again, unless an older
// client is queued. One that is still active makes it yield again.
package tokenbucket
