// Package measure counts and times the requests of a server, logs the slow ones, and describes all metrics.
//
//	arrival ── queue ──▶ in a log entry ── commit ──▶ Apply here ── apply ──▶ answer ready ── answer ──▶ sent
//	   │         a write only: ───────────────────────────────────────────────────┘
//	   └── barrier ──▶ a linearizable read is answered
package measure
