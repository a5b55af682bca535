package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

func pipelineModel(words string) Suite {
	return Suite{Package: "./server/internal/proposer", Run: "^TestPipelineModel$", Words: words}
}

var backgroundModel = Suite{Package: "./internal/consensus/disk", Run: "^TestBackgroundSaveModel$", Words: `not durable`}

var pipelineBugs = []Bug{
	{
		Name:   "background-vote",
		Breaks: "a server votes once per term: its vote leaves before it is synced",
		Edits:  []overlay.Replacement{edit("internal/consensus/disk/background.go", " && u.Vote == l.state.Vote", "")},
		Suite:  backgroundModel,
	},
	{
		Name:   "entry-overtakes",
		Breaks: "a server's entries take effect in order: one is applied although its predecessor was lost",
		Edits:  []overlay.Replacement{edit("internal/core/state/order.go", "h.Number > last.number+1", "h.Number > last.number+2")},
		Suite:  pipelineModel(`overtook`),
	},
	{
		Name:   "order-across-boots",
		Breaks: "a server's entries take effect in order: an entry of another boot counts as the predecessor",
		Edits:  []overlay.Replacement{edit("internal/core/state/order.go", "h.Boot != last.boot || ", "")},
		Suite:  Suite{Package: "./internal/core/state", Run: "^TestOrderModel$", Words: `overtook`},
	},
	{
		Name:   "claim-out-of-order",
		Breaks: "a reply reaches its own request: a later entry claims the waiters of one that a snapshot skipped",
		Edits:  []overlay.Replacement{edit("server/internal/proposer/proposer.go", "number != p.claimed+1", "number <= p.claimed")},
		Suite:  pipelineModel(`wrong waiter`),
	},
	{
		Name:   "pipeline-past-snapshot",
		Breaks: "a write made after a snapshot gets its own reply: it is sent behind an entry that the snapshot skipped",
		Edits:  []overlay.Replacement{edit("server/internal/proposer/proposer.go", "p.draining = true", "_ = p.draining")},
		Suite:  pipelineModel(`without its waiter`),
	},
	{
		Name:   "pipeline-below-level",
		Breaks: "entries overlap only where the state enforces their order: the feature level is ignored",
		Edits:  []overlay.Replacement{edit("server/raftlog.go", "if !serves() {", "if false {")},
		Suite:  Suite{Package: "./server", Run: "^TestPipeliningNeedsItsLevel$", Words: `the window is 8, want 0`},
	},
}
