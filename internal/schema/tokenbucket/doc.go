// Package tokenbucket is the token bucket that the cluster refills for recipes.RateLimiter. Since
// feature level 14 it runs in the replicated state machine, so any change to its results needs a
// new level.
//
// A reservation subtracts its tokens from the bucket's level at once. A negative level is debt, and
// the caller sleeps until the refill has paid off the debt up to its own tokens, as in
// golang.org/x/time/rate. Callers are thus served in log order, and one that hangs delays nobody.
//
// # Cancellation
//
// Tokens are numbered in the order in which they refill. A token is due, and may be used, once its
// number is below Taken + Level. The rate limit holds because each number is used only once, after
// it is due and before another Burst tokens have refilled.
//
// A canceled reservation frees its numbers, and a new one gets the earliest that fit. Without that,
// callers that keep giving up would leave ever more debt, and nobody would be served.
//
// # Changing the rate
//
// Reserved tokens keep their numbers, and become due at the new rate. A caller that sleeps through a
// raise would use its tokens late, on top of later ones. Since feature level 16, the cluster
// therefore triggers child watches on the bucket's node whenever [Bucket].Limit changes. A caller
// that learns of a cut too late has used its tokens early, and reports them with [Forgive].
//
// # Provisional buckets
//
// Since feature level 16, a bucket is provisional until [SetLimit] stores a limit in it. Each
// reservation then carries its caller's limit. The caller's burst always applies. Its rate applies
// if it is lower, or if no caller has requested the current rate for 15 seconds. Since level 17, the
// bucket's data records that it is provisional, because an export loses the node's role.
//
// # Time
//
// The cluster clock is reliable, but moves in steps of half a second. The timestamps of log entries
// are precise, but a server's wall clock may be wrong. A bucket therefore measures time by the
// timestamps as long as they agree with the cluster clock to within [Time].SlackMS, and by the
// cluster clock otherwise. Like a TTL, it does not count the time for which the cluster is down.
//
// If a bucket was last refilled by another cluster or by a client, this cluster's clock cannot tell
// how long ago that was. Its first refill here relies on timestamps alone, so a wrong wall clock
// can fill it once.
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
// An older client that never sees enough tokens does not write to the bucket, but waits by creating
// a child node. A reservation also makes the bucket yield if it finds such a waiter.
//
// Five minutes after the latest Yield, the next reservation makes the cluster refill the bucket
// again, unless an older client is waiting. If an older client is still active, its next write
// makes the bucket yield again.
//
// Since feature level 16, a bucket never yields, and the older clients' writes are rejected.
package tokenbucket
