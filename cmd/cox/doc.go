// Command cox is the coxswain shell. It runs commands from its arguments, a script or a terminal.
//
//	arguments ────────────────────┐
//	script   ──▶ lines ──┐        ▼                             ┌──▶ client, recipes ──▶ servers
//	terminal ──▶ lines ──┴──▶ package parse ──▶ verb: create, get, …
//	    ▲                                                       ├──▶ package run ──▶ the user's program
//	    │                                                       ▼
//	    └────────────── events of watches ────────────▶ package render ──▶ stdout, stderr
//
// Each command, called a verb in the code, has a file that contains its syntax, help,
// implementation and output format. A subcommand is a verb too, with its own options and help.
// "cox help" lists the verbs and "cox help COMMAND" explains one; testdata/help.txt contains all of
// that text.
//
// # Packages
//
// A package below internal imports only those on later lines:
//
//	verbs                             the table of all verbs
//	accesscmd, queuecmd, servicecmd   groups of verbs that build on mirrorcmd or holdcmd
//	exportcmd, holdcmd, mirrorcmd,    the other groups
//	nodecmd, statuscmd, watchcmd
//	bulk                              subtree walks and batched writes
//	command                           Verb, Call, the shell, help and completion
//	endpoint, watchset                a cluster's address and login; the session's watches
//	export, parse, paste, render, run libraries, which may import each other
//
// Tests that need a cluster are in this package, because each test binary that contains the server
// takes seconds to link.
//
// # Invariants
//
//   - Single commands, scripts and the interactive shell share one verb table and one parser.
//   - Each cox process uses one session. It is opened on first use and closed when cox exits, which
//     deletes its ephemeral nodes. With --session-file it stays open for the next cox process.
//   - After the session expires, only connect opens another. The exceptions are single commands
//     that hold nothing (watch, observe) or that can register again (group join, service register),
//     which continue in a new session.
//   - Unprintable characters are escaped: \n, \x1b, \u202e. Only get writes data unchanged, and
//     only if stdout is not a terminal.
//   - Node data is stored as raw bytes. Scripts, operations and JSON values are text; see package
//     parse.
//   - A watch event is printed before any result that reflects the change. The exception is a
//     multi-page ls: events that arrive during the listing are printed after it.
//   - Unbounded lists (ls, find, du) are streamed, so memory use does not grow with their length.
//   - --timeout bounds a command, or each request of a command that walks a subtree or waits for
//     its user. --wait bounds the wait for a lock. A single command with -w waits for its watch
//     indefinitely, unless --timeout is set.
//   - On SIGINT, SIGTERM, SIGHUP or SIGQUIT, a command releases what it holds and exits. If it is
//     running a program while holding something, it forwards the signals to the program.
//
// # Exit status
//
//	0          success, including a signal that stops a command meant to run until interrupted
//	1          failure, including a failed command in a script; or a negative result: exists finds
//	           no node, grep finds no match, diff finds a difference, status finds a problem
//	2          usage error; also any error in exists, grep, diff, acl check and lock --try, which
//	           use status 1 for a negative result
//	128 + N    interrupted by signal N
//
// A command that runs a program while holding something exits with the program's status: 128 + N if
// signal N killed it, 126 if it cannot be run, and 127 if it is not found. This applies even if the
// release fails.
//
// An error is one line on stderr, such as "cox: no node: /x", sometimes followed by a line of
// advice. In a script it includes the line number.
//
// # JSON
//
// docs/shell-json.md lists what each command prints with --json. TestJSONReference generates it from
// the comments of the JSON fields. Fields are never renamed or removed, but new ones may be added.
//
// # Concurrency
//
// One goroutine executes commands and owns the shell. While it waits for input, a second goroutine
// prints events as they arrive. That goroutine exits before the next command begins, so the output
// needs no lock. Likewise, while a command waits for a lock, a goroutine reports the holder and
// exits before the command continues.
//
// # What it does not do
//
// Watches end when cox exits, but watch --since resumes an earlier one. cox stores only the
// interactive history (mode 0600, under XDG_STATE_HOME or ~/.local/state), the session token in
// --session-file, and a temporary copy of standard input during an import. help and version open no
// connection.
package main
