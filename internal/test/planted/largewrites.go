package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

func simulatedLargeWrites(words string) Suite {
	s := simulated(words)
	s.Run = "^TestLargeWrites$"
	return s
}

var largeWriteBugs = []Bug{
	{
		Name:   "large-write-twice",
		Breaks: "a write is applied exactly once: a large one that is resent is applied again",
		Edits: []overlay.Replacement{edit("internal/core/state/write.go", "	if !s.admit(id, req.Seq, req.Ack, brief) {\n", `
	if info, ok := s.sessions.Get(id); ok && req.Seq <= info.Last && len(body) > 8<<10 && req.Idempotency.Key == "" {
		s.carryOut(id, req, s.replyLimit(id))
	}
	if !s.admit(id, req.Seq, req.Ack, brief) {
`)},
		Suite: simulatedLargeWrites(`P3: large write \d+ is applied twice`),
	},
	{
		Name:   "large-retry-twice",
		Breaks: "a keyed write is applied once: a large one loses its key, so its retry is applied again",
		Edits:  []overlay.Replacement{edit("internal/core/state/write.go", `req.Idempotency.Key != "" {`, `req.Idempotency.Key != "" && len(body) <= 8<<10 {`)},
		Suite:  simulatedLargeWrites(`applied twice \(under a key: true|K2: another large value`),
	},
	{
		Name:   "first-payload-omitted",
		Breaks: "only a retry loses its payload: the session's next write counts as applied",
		Edits:  []overlay.Replacement{edit("server/conn_largewrite.go", "w.seq <= info.Last", "w.seq <= info.Last+1")},
		Suite:  simulatedLargeWrites(`P3: a large write fails`),
	},
	{
		Name:   "reused-key-replayed",
		Breaks: "a key that is reused with other content is rejected: a large write gets the first result",
		Edits:  []overlay.Replacement{edit("internal/core/state/idempotency.go", "key.Sequence, RequestFingerprint(id, &req))", "key.Sequence, first.request)")},
		Suite:  simulatedLargeWrites(`K2: another large value`),
	},
	{
		Name:   "timed-out-put-hurried",
		Breaks: "a failed write stays failed: a large put is sent when its caller gives up, as in 0.9.0",
		Edits: []overlay.Replacement{
			edit("server/etcd_held.go", "	if c.owner.closing.Err() == nil || left <= 0 {\n		return false\n	}\n", "	w.arrived, left = measure.Now(), time.Hour\n"),
		},
		Suite: simulatedLargeWrites(`A2: `),
	},
	{
		Name:   "held-write-outlives-its-client",
		Breaks: "a failed write stays failed: a large one is sent when its connection closes, as in 0.9.0",
		Edits:  []overlay.Replacement{edit("server/conn_held.go", "c.queue.front().subject.arrived + hangUpGrace - measure.Now()", "hangUpGrace + 0*measure.Now()")},
		Suite:  simulatedLargeWrites(`A2: `),
	},
	{
		Name:   "duplicate-part-appended",
		Breaks: "a large write is applied as it was sent: a part that the log repeats is added again",
		Edits:  []overlay.Replacement{edit("internal/core/state/uploads.go", "!u.closed && uint64(u.bytes) == size", "!u.closed")},
		Suite:  simulatedLargeWrites(`P3: (a large write fails|large write \d+ is damaged)`),
	},
	{
		Name:   "foreign-upload-resumed",
		Breaks: "a large write is applied as it was sent: it resumes the upload of another value",
		Edits:  []overlay.Replacement{edit("internal/core/state/uploads.go", "u.isSuffixOf(request[min(len(request), FrontBytesMin):])", "u.bytes < len(request)-FrontBytesMin")},
		Suite:  simulatedLargeWrites(`P3: large write \d+ is damaged`),
	},
}
