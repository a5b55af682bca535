// Package run runs user programs for cox: for each watch event, as a service's health check, or
// while a session holds a lock or similar resource.
//
//	                       lost ──▶ SIGTERM, later SIGKILL ─┐
//	Holding.Run ── starts ─────────────────────────────▶ program and its process group
//	     ▲                 signals to cox ──────────────────┘     │
//	     └── StatusReporter: the session, on stderr               └──▶ Exit
//
// # Invariants
//
//   - A program that runs under a lock, permit or leadership exits before another session can
//     acquire it, provided that the client and server clocks run at similar rates; see
//     [Holding.Run].
//   - A resource is released only after the program has exited.
//   - Signals that were ignored when cox started, as under nohup, stay ignored in cox and its
//     programs.
//   - On a terminal, the program receives the keyboard input, and cox takes the terminal back
//     afterwards.
//
// Goroutines do not leak: those that wait for a program exit with it, and those of a registration
// exit when it is released.
package run
