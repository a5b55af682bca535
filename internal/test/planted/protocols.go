package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

// contract is the part of the contract suite that run selects. On a busy machine, the whole suite
// takes longer than a bug may.
func contract(run, words string) Suite {
	return Suite{Package: "./internal/test/contract", Run: run, Words: words}
}

// protocolBugs were in release 92e22f8. The general suites must find them without the regression
// tests in the packages that were fixed.
var protocolBugs = []Bug{
	{
		Name:   "foreign-lock-ignored",
		Breaks: "a lock has one holder: recipes ignore the nodes of ZooKeeper libraries",
		Edits: []overlay.Replacement{edit("internal/schema/layout/contender.go",
			"found && id != aliasID", `found && id == "none"`)},
		Suite: contract("TestLockExcludesAndFences", `second holder: got error <nil>`),
	},
	{
		Name:   "unreadable-is-absent",
		Breaks: "an unreadable leader is an error: recipes treat it as absent",
		Edits: []overlay.Replacement{
			edit("recipes/unreadable.go", "return child.Stat == client.Stat{}", "return false"),
			edit("recipes/unreadable.go", "if level(parent)-level(root) < depth {", "if level(parent) < 0 {"),
		},
		Suite: contract("TestUnreadableLeader", `unreadable leader: got error <nil>`),
	},
	{
		Name:   "watch-reads-root",
		Breaks: "nothing requires read access to /: a watch uses it as a ping",
		Edits: []overlay.Replacement{edit("client/watch.go",
			"err := t.client.Ping(ctx, AtLevel(Session))", `_, _, err := t.client.Exists(ctx, "/", AtLevel(Session))`)},
		Suite: contract("TestRevokedTokenStops", `watch ended before event .* denied`),
	},
	{
		Name:   "http-retry-applied-twice",
		Breaks: "a retried HTTP write applies once: Idempotency-Key is ignored",
		Edits: []overlay.Replacement{edit("internal/ports/gateway/idempotency.go",
			"key := r.Header.Get(keyHeader)\n	r.writes++", "key := \"\"\n	r.writes++")},
		Suite: contract("TestWriteWithLostResponse", `write applied 2 times`),
	},
	{
		Name:   "stream-renews-session",
		Breaks: "a frozen HTTP client loses its lock: its open stream renews the session",
		Edits: []overlay.Replacement{edit("internal/ports/gateway/follow.go", "err := r.probe(limited, paths)",
			"if !r.caller.Session.IsZero() {\n_ = r.renewSession(limited)\n}\nerr := r.probe(limited, paths)")},
		Suite: contract("TestFrozenClient", `lock of a frozen client`),
	},
	{
		Name:   "hidden-session-shown-ended",
		Breaks: "diagnostics never report a live holder as ended: sessions of other users are",
		Edits: []overlay.Replacement{edit("recipes/explain.go",
			"claim.Ended, claim.Hidden = false, true", "claim.Ended = true")},
		Suite: contract("TestLockHolderIsVisibleToOtherUsers|TestRepeatedReleaseKeepsNextHold", `live holders: got \[\]`),
	},
	{
		Name:   "revoked-token-stays-connected",
		Breaks: "revocation affects open connections: logins are checked only once",
		Edits:  []overlay.Replacement{edit("server/login_authenticator.go", "	a.logins[c] = l\n", "")},
		Suite:  contract("TestRevokedTokenStops/^native$/^administrator$", `revoked token (wrote|read|received)|waiting for the watch to end`), // each case waits a minute
	},
}
