// Package parse parses cox's input: command lines, scripts, options, numbers, durations, JSON and
// transaction operations. It contacts no server and prints nothing.
//
//	text ──Lines──▶ line ──Split──▶ words ──Syntax.Parse──▶ Command ──▶ Zxid, Guard, Level, …
//	                                  └───Operations──▶ client.Op
//
// # Invariants
//
//   - Options may come before or after arguments, as in zkCli, and also before a subcommand's name.
//   - Text is accepted in any encoding and line ending that editors commonly produce. Ambiguous or
//     corrupt text is rejected, with its position.
//   - [Quote] formats any string so that [Split] reads it back as one word. The results of [Quote]
//     and [Escape] are safe to show on a terminal.
//   - An invalid command line yields a [*UsageError].
package parse
