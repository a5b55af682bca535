package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

// contextBugs ignore a context. The general cancellation tests must find them.
var contextBugs = []Bug{
	{
		Name:   "wait-ignores-context",
		Breaks: "a blocking call returns when its context ends: Semaphore.Acquire waits for a permit regardless",
		Edits:  []overlay.Replacement{edit("recipes/semaphore_queue.go", "case <-ctx.Done():", "case <-context.Background().Done():")},
		Suite:  Suite{Package: "./recipes", Run: "^TestEveryCallHonoursItsContext$", Words: `Semaphore/full.Acquire cancelled at step`},
	},
	{
		Name:   "listing-ignores-context",
		Breaks: "a blocking call returns when its context ends: NewCache blocks on an unread page",
		Edits: []overlay.Replacement{edit("recipes/cache_list.go",
			"			return err\n		case <-ctx.Done():\n			return contextError(ctx)\n", "			return err\n")},
		Suite: Suite{Package: "./recipes", Run: "^TestEveryCallHonoursItsContext$", Words: `still blocked`},
	},
	{
		Name:   "stream-ignores-disconnect",
		Breaks: "an event stream ends with its connection: one that follows a value waits for the next change",
		Edits:  []overlay.Replacement{edit("internal/ports/gateway/follow.go", "case <-r.ctx.Done():", "case <-r.gateway.closing.Done():")},
		Suite:  Suite{Package: "./internal/ports/gateway", Run: "^TestEveryStreamEndsWithItsConnection$", Words: `disconnected after`},
	},
}
