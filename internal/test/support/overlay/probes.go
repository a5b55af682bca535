package overlay

import (
	"fmt"
	"path"
)

// probes are the rare situations that safety depends on and that only the product's own variables
// reveal. Each is a condition on entry to a function, so that it survives changes to the body.
var probes = []struct{ situation, file, function, condition string }{
	{
		"follower window full", "internal/consensus/transport/window.go",
		"(w *window) admit(m *raftpb.Message, now time.Time) (pause bool)", "w.bytes >= windowBytes",
	},
	{
		"leader's own removal acknowledged", "internal/consensus/transport/leadership.go",
		"(t *Transport) withholdOwnRemoval(ack *raftpb.Message, removal uint64)", "removal != 0 && ack.LogIndex >= removal",
	},
	{
		"read falls back to ReadIndex", "internal/consensus/barrier.go",
		"(b *barrier) raftReadIndex() error", "b.ready.Load()",
	},
	{
		"read rounds overlap", "internal/consensus/barrier.go",
		"(b *barrier) finish(r round)", "len(b.overlapping) > 0",
	},
	{
		"late attach", "session/attach.go",
		"(t *Table) Attach(id ID, secret Secret, a Attempt, s Server, b Boot) Code", "e := t.sessions[id]; e != nil && a < e.attempt",
	},
	{
		"late attach of a detached session", "session/attach.go",
		"(t *Table) Attach(id ID, secret Secret, a Attempt, s Server, b Boot) Code",
		"e, h := t.sessions[id], t.servers[s]; e != nil && a <= e.attempt && !e.attached && h != nil && h.boot == b && h.live",
	},
	{
		"late expiry", "session/attach.go",
		"(t *Table) Expire(id ID, a Attempt) bool", "e := t.sessions[id]; e != nil && a < e.attempt",
	},
	{
		"late clock step", "session/clock.go",
		"(t *Table) advance(from, to, slack, retention Clock, count NodeCount) Advanced", "from < t.clock",
	},
	{
		"request without a lease", "session/host.go",
		"(h *Host) Hear(id ID, a Attempt, now Mono) bool", "!h.Covered(now)",
	},
	{
		"session window full", "session/sequence.go",
		"(t *Table) Admit(id ID, seq, ack Seq) (Verdict, []byte, Code)", "e := t.sessions[id]; e != nil && e.replies.full()",
	},
	{
		"mirror batch overtaken", "internal/core/state/mirror.go",
		"(s *State) applyBatch(txn znode.Txn, m *wire.MirrorState, c *wire.MirrorCommand) *znode.Error", "c.Batch.From != m.Checkpoint",
	},
	{
		"past version unreadable", "internal/ports/native/changes.go",
		"(b *batcher) skipUnreadable(failure *znode.Error) (err *znode.Error)", "true",
	},
	{
		"upload joined", "internal/core/state/uploads.go",
		"(s *State) joinedRequest(j join, front []byte) (request []byte, ok bool)", "j.upload.number != 0",
	},
	{
		"join without its upload", "internal/core/state/uploads.go",
		"(s *State) joinUpload(number, uploaded uint64)", "s.uploads.findOpen(s.ownUpload(number), uploaded) == nil",
	},
	{
		"upload resumed", "internal/core/state/uploads.go",
		"(s *State) openUpload(number uint64, user string, key fingerprint, from Resumable)", "s.uploads.find(from.upload) != nil",
	},
	{
		"upload restored from a snapshot", "internal/core/state/uploads.go",
		"decodeUpload(d *wire.Decoder) upload", "true",
	},
	{
		"payload omitted", "wire/request_decode.go",
		"WithoutBody(request []byte) []byte", "true",
	},
	{
		"key repeated without its payload", "server/waiter.go",
		"(w waiter) restoreRepeat(e *state.Effect)", "w.repeat != nil",
	},
	{
		"large entry outlasts its leader", "internal/consensus/pipeline.go",
		"(s *submission) confirmLoss(ctx context.Context) error", "s.sentIn != s.leadership.view()",
	},
	{
		"read on a freed tree", "server/native_conn.go",
		"(c *nativeConn) appendReadResult(out []byte, req *wire.Request, _ responseForm) (_ []byte, code wire.Code, complete bool)", "c.replica.st.emptied",
	},
	{
		"one-shot event postponed", "internal/core/watch/backlog.go",
		"(b *Backlog[W]) addOneShot(w W, e *queuedEvent)", "true",
	},
	{
		"result held behind events", "server/internal/outbox/outbox.go",
		"(o *Outbox) release(next znode.Zxid)", "len(o.held) > 0",
	},
	{
		"backlog spilled", "internal/core/watch/backlog.go",
		"(b *Backlog[W]) Laggards(n int) (laggards []W)", "true",
	},
	{
		"quiet subtree resumed", "internal/ports/native/quiet.go", quietSkip,
		beyondHistory + "q.subtreeUnchanged(path, since, q.state.Zxid())",
	},
	{
		"subtree resumed at the history's start", "internal/ports/native/quiet.go", quietSkip,
		beyondHistory + "!q.subtreeUnchanged(path, since, q.state.Zxid()) && q.subtreeUnchanged(path, since, q.history.Floor())",
	},
}

const (
	quietSkip = "(q *Quiet) Skip(path string, recursive bool, since znode.Zxid) znode.Zxid"
	// beyondHistory copies q, so that the probe does not use up its budget.
	beyondHistory = "q := *q; !q.history.Covers(path, since) && q.state.Deletions() != nil && "
)

// probed makes the product report each of probes to package probe.
func probed() (all []Replacement) {
	const forward = "package %s\n\nimport %q\n\nfunc simReached(situation string) { probe.Reached(situation) }\n"
	all = exported()
	forwards := map[string]bool{}
	for _, p := range probes {
		head, dir := "func "+p.function+" {", path.Dir(p.file)
		all = append(all, Replacement{File: p.file, Old: head, New: fmt.Sprintf("%s if %s { simReached(%q) };", head, p.condition, p.situation)})
		if !forwards[dir] {
			forwards[dir] = true
			all = append(all, Replacement{
				File: dir + "/simprobe.go",
				New:  fmt.Sprintf(forward, path.Base(dir), "github.com/coxswain-io/coxswain/internal/test/support/overlay/probe"),
			})
		}
	}
	return all
}
