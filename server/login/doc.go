// Package login finds out who a client is: it checks passwords, tokens and client certificates.
//
//	Attempt ──▶ token ──▶ slowed down? ──▶ super user file ──▶ password seen before ──▶ one argon2id hash at a time ──▶ Identity
//
// # Passwords
//
// A password's hash is slow on purpose, so that a stolen one is of little use. Three things keep this from hurting the server:
//
//   - One password is hashed at a time, on one core. A few more wait, the others are told to try again.
//   - A password that was right is remembered, as a hash with a key that only this process has. When hundreds of sessions come back at once
//     after a failover, each user's password is hashed once.
//   - After some wrong passwords for a user from one address, the next attempts of the two have to wait, each time for longer.
//     Repeating one wrong password counts once. Tokens are never delayed: wrong ones are counted separately, and then refused unhashed.
//
// The answer and the time that it takes do not tell whether a user exists.
//
// The delay begins after five distinct wrong passwords, at 1 s, and doubles up to a minute.
//
// # The super user
//
// A file on the server names a user who is an administrator there, with a password: see [Config]. So the first administrator is made, and
// one who is lost is replaced. It is read at each login, and never logged or replicated.
//
// # Concurrency
//
// A [Door] may be used by any goroutine. [Door.Identify] may wait for a few seconds, so its caller holds no lock.
package login
