package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

// drilled is the exploration of recovery commands, until its first failure.
func drilled(words string) Suite {
	return Suite{Package: "./internal/test/drills", Run: "^TestDrills$", Args: []string{"-drills.seeds", "1-100"}, Words: words}
}

var recoveryBugs = []Bug{
	{
		Name:   "drill-users-stay-behind",
		Breaks: "users follow the data: a fail-back does not copy them",
		Edits: []overlay.Replacement{
			edit("internal/standby/mirror/reset.go", "l.accessFirst = s.sharesAccess()", "l.accessFirst = false"),
			edit("internal/standby/mirror/access.go", "case !s.to.record.Access && !s.from.record.Access:", "case !s.to.record.Access:"),
		},
		Suite: drilled(`D1: .*(user|token) u`),
	},
	{
		Name:   "drill-reset-from-superseded",
		Breaks: "a reset keeps the writes since a failover: it copies the superseded source",
		Edits:  []overlay.Replacement{edit("internal/standby/mirror/guards.go", "if m.Outgoing() {", "if m.Outgoing() && false {")},
		Suite:  drilled(`D1: .* was discarded`),
	},
	{
		Name:   "drill-promote-without-draining",
		Breaks: "a promotion fetches the writes of a source that responds: it leaves them behind",
		Edits:  []overlay.Replacement{edit("internal/standby/mirror/guards.go", "err := s.awaitMirror(ctx)\n\t\t\tcan = err == nil", "var err error")},
		Suite:  drilled(`D1: . is writable without`),
	},
	{
		Name:   "drill-recover-without-certificate",
		Breaks: "the only server with data can be recovered: empty peers with TLS count toward a majority",
		Edits:  []overlay.Replacement{edit("internal/consensus/census.go", "if files != (TLSFiles{}) {", "if false {")},
		Suite:  drilled(`D3: .* cannot be recovered`),
	},
	{
		Name:   "drill-restore-first-members",
		Breaks: "a restored cluster starts: the restore trusts the settings of the first start",
		Edits: []overlay.Replacement{
			edit("cmd/coxswain/restoremembers.go", `if o.configFile == "" ||`, "if true ||"),
			edit("cmd/coxswain/restore.go", "if o.Join && len(o.Members) == 0 && old.membersQuestion == nil {", "if false {"),
		},
		Suite: drilled(`D3: gave up waiting until .* is ready`),
	},
}
