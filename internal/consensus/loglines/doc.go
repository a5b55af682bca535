// Package loglines filters the log output of the consensus layer.
//
//	Dragonboat's packages ──▶ level by package and text ──▶ Limiter ──▶ the logger attached last
//
// # Invariants
//
//   - Dragonboat's warnings about election steps and lost messages are logged at debug level. The
//     monitor in package consensus reports the resulting problems.
//   - Lines that a peer can trigger repeatedly pass through a [Limiter].
//   - A Dragonboat panic is logged first, with a remedy.
//   - No lock is held while logging, so a blocking logger delays only its caller.
//
// Dragonboat's loggers are process-wide, and their factory can be set only once. Lines from several
// replicas in one process cannot be distinguished, and go to the most recently attached logger.
package loglines
