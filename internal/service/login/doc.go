// Package login authenticates clients by password, token or client certificate.
//
//	Attempt ──▶ token ──▶ backoff ──▶ super user file ──▶ password cache ──▶ argon2id, one at a time ──▶ Identity
//
// # Passwords
//
// Password hashing is deliberately slow, so that a stolen hash is of little use. Three measures
// keep it from overloading the server:
//
//   - One password is hashed at a time, on one core. A few more logins may queue; the rest are told
//     to retry.
//   - A correct password is cached as an HMAC under a per-process key. When hundreds of sessions
//     reconnect at once after a failover, each user's password is hashed only once.
//   - After several wrong passwords for one user from one address, further attempts for that user
//     from that address are rejected for a growing backoff period. Repeating the same wrong
//     password counts once. Valid tokens are never delayed. Wrong tokens are counted separately,
//     and are rejected without hashing during their backoff.
//
// Neither the response nor its timing reveals whether a user exists.
//
// The backoff begins after more than five distinct wrong passwords, at 1 s, and doubles up to a
// minute.
//
// # The super user
//
// A file on the server holds the name and password of a user who is an administrator on that
// server; see [Config]. It serves to create the first administrator, or to replace one whose
// credentials are lost. The file is read at each login, and its content is never logged or
// replicated.
//
// # Concurrency
//
// A [Door] is safe for concurrent use. [Door.Authenticate] may block for a few seconds, so its caller
// must not hold a lock.
package login
