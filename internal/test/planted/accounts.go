package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

// accountBugs let one team take memory or capacity from the others.
var accountBugs = []Bug{
	{
		Name:   "acls-are-free",
		Breaks: "a quota bounds a team's memory: paths and ACLs are not limited",
		Edits:  []overlay.Replacement{edit("znode/apply.go", "t.quotas.check(result.Path, txn.Rules.Has(feature.Accounts))", "t.quotas.check(result.Path, false)")},
		Suite:  Suite{Package: "./internal/core/state", Run: "^TestGreedyTeam", Words: `the bound is`},
	},
	{
		Name:   "teams-share-one-account",
		Breaks: "a team cannot make another team's request fail: every team's usage counts against each limit",
		Edits:  []overlay.Replacement{edit("internal/core/state/ledger.go", "s.ledger.namespaces[home.Name][h]", "s.ledger.total[h]")},
		Suite:  Suite{Package: "./internal/core/state", Run: "^TestGreedyTeam", Words: `the quiet team`},
	},
}
