package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

// identityBugs concern namespaces and lost credentials.
var identityBugs = []Bug{
	{
		Name:   "command-ignores-namespace",
		Breaks: "cox --namespace confines a command: role set grants its paths in the whole cluster",
		Edits:  []overlay.Replacement{edit("cmd/cox/internal/accesscmd/role.go", "c.Endpoint().WholePath(g.Pattern)", "g.Pattern")},
		Suite:  Suite{Package: "./cmd/cox", Run: "^TestEveryCommandHonoursOrRejectsNamespace$", Words: `escaped the namespace`},
	},
	{
		Name:   "stream-ignores-namespace",
		Breaks: "?namespace= confines a request: an event stream in a session follows the cluster's root",
		Edits:  []overlay.Replacement{edit("internal/ports/gateway/follow.go", "pooled, r.rooted(pooled)", "pooled, pooled.Client")},
		Suite:  Suite{Package: "./internal/ports/gateway", Run: "^TestEveryRouteHonoursOrRejectsNamespace$", Words: `escaped the namespace`},
	},
	{
		Name:   "revoked-client-keeps-session",
		Breaks: "a lost credential ends its session: a ZooKeeper client keeps it by reconnecting",
		Edits:  []overlay.Replacement{edit("server/housekeeper.go", "		h.expireLoggedOut(now)\n", "")},
		Suite:  Suite{Package: "./server", Run: "^TestLostLoginEndsZooKeeperSession$", Words: `still holds its node`},
	},
	{
		Name:   "renewal-hides-old-certificate",
		Breaks: "an expiring certificate in use is reported: another program's renewal on its host hides it",
		Edits:  []overlay.Replacement{edit("internal/network/clientcerts/tracker.go", "	tracked.replaced = false\n", "")},
		Suite:  Suite{Package: "./internal/network/clientcerts", Run: "^TestTrackerReportsShortLived", Words: `reported hosts`},
	},
}
