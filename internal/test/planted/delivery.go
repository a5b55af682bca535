package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

const (
	outboxFile    = "server/internal/outbox/outbox.go"
	connlimitFile = "server/internal/connlimit/connlimit.go"
)

func outboxModel(words string) Suite {
	return Suite{Package: "./server/internal/outbox", Run: "^TestOutboxOrderModel$", Words: words}
}

var deliveryBugs = []Bug{
	{
		Name:   "result-overtakes-event",
		Breaks: "an event precedes every response that reflects it: a result passes the events of its own transaction",
		Edits:  []overlay.Replacement{edit(outboxFile, "o.postponed.Oldest() > zxid", "o.postponed.Oldest() >= zxid")},
		Suite:  outboxModel(`reply .* overtakes`),
	},
	{
		Name:   "close-drops-result",
		Breaks: "a goodbye follows every result: it is sent while results are held",
		Edits:  []overlay.Replacement{edit(outboxFile, "return o.closed && len(o.held) == 0", "return o.closed")},
		Suite:  outboxModel(`overtakes|follows the goodbye|frames of kind reply`),
	},
	{
		Name:   "pong-ahead-of-events",
		Breaks: "a pong's zxid is covered by the events before it: it counts the events that it overtakes",
		Edits:  []overlay.Replacement{edit(outboxFile, "encode(out, first.delivered)", "encode(out, o.delivered(applied))")},
		Suite:  outboxModel(`pong .* overtakes`),
	},
	{
		Name:   "excess-slot-leaked",
		Breaks: "a returning holder gets a slot: one that was rejected after its Hello is never freed",
		Edits:  []overlay.Replacement{edit(connlimitFile, "{ t.move(s, Gone) }", "{ if s.state != Pending { t.move(s, Gone) } }")},
		Suite:  Suite{Package: "./server/internal/connlimit", Run: "^TestLimitsModel$", Words: `slots are in state`},
	},
}
