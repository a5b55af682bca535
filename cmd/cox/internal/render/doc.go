// Package render prints cox's results, notes and errors, as human-readable text, as lines for
// programs, or as JSON.
//
//	Answer ──▶ Output.Print ──┬── text: Answer.PrintText ──▶ Printf, Table, PrintStat, … ──┬──▶ stdout
//	                          └── --json: one object on one line ──────────────────────────┘
//	long lists ──▶ Printf, PrintJSON or Object, page by page, then Flush ─────────────────────▶ stdout
//	Note, PrintFailure ───────────────────────────────────────────────────────────────────────▶ stderr
//
// # Invariants
//
//   - Unprintable characters in text from the servers are escaped before they reach a terminal.
//     Only [Output.PrintBytes] prints bytes unchanged.
//   - In JSON mode, every line on stdout and stderr is one object.
//   - On a terminal, lines are wrapped at word boundaries to fit its width. Otherwise each name or
//     node has its own line.
//   - Methods without an error result defer write errors to [Output.Flush].
//
// An [Output] is used by one goroutine at a time.
package render
