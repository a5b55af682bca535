package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

// afterCatchUp is the simulation whose runs end with a long partition and a leader's death.
func afterCatchUp(words string) Suite {
	s := simulated(words)
	s.Run = "^TestCatchUp$"
	return s
}

// programBugs harm programs that were written for etcd or ZooKeeper. Release 1e8661df had them.
var programBugs = []Bug{
	{
		Name:   "abandoned-write-resent",
		Breaks: "a failed write stays failed: an etcd put is resent when its server returns",
		Edits:  []overlay.Replacement{edit("server/waiter.go", "w.etcd.abandoned()", "false")},
		Suite:  afterCatchUp(`A1: .*/etcd/`),
	},
	{
		Name:   "closed-connection-resent",
		Breaks: "a failed write stays failed: the write of a closed connection is resent",
		Edits:  []overlay.Replacement{edit("server/waiter.go", "w.conn.done.Load() &&", "false &&")},
		Suite:  afterCatchUp(`A1: .*/other-`),
	},
	{
		Name:   "unsent-copy-survives",
		Breaks: "a failed write stays failed: its copy waits in a socket until the partition heals",
		Edits:  []overlay.Replacement{edit("internal/consensus/transport/usertimeout.go", "tcp.SetLinger(0)", "tcp.SetLinger(-1)")},
		Suite:  Suite{Package: "./internal/ports/etcd", Run: "^TestTimedOutWriteIsNotResent$", Words: `the key is "old"`},
	},
	{
		Name:   "lease-lost-at-election",
		Breaks: "an election costs no lease: its TTL is not restarted",
		Edits:  []overlay.Replacement{edit("server/housekeeper_batch.go", "b.Commands.Elected(term)", "_ = term")},
		Suite:  afterCatchUp(`S9`),
	},
	{
		Name:   "header-follows-leases",
		Breaks: "a watch can reach the header's revision: leases advance it",
		Edits:  []overlay.Replacement{edit("internal/core/kv/head.go", "if v.Head.Revision == 0 {\n\t\treturn v.Revision", "if v.Revision > 0 {\n\t\treturn v.Revision")},
		Suite:  afterCatchUp(`E5: |E2: .*LeaseGrantRequest.* did not make that revision`),
	},
}
