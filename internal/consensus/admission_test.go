package consensus

import (
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// A member that has a log but has not read it all gives no final answer, whatever it knows so far.
func TestWhenAnAnswerIsFinal(t *testing.T) {
	machine := newLedger()
	l := newLog(Config{ReplicaID: 1, Cluster: "c", Report: func() []byte { return nil }}, machine)
	l.cfg.LeaderRank = func() (rank uint, fit bool) { return }
	l.dir = new(dataDir)
	removed := map[uint64]struct{}{5: {}}
	members := map[uint64]string{1: "a:1", 4: "d:1"}
	listener := listen(t)
	l.book = l.locator.openBook(l.dir, nil)
	l.connect(startTransport(t, transport.Config{Listener: listener, Replica: 1, Members: members}))
	l.firstStart.info.Store(&peerquery.Info{RaftAddr: "a:1"})
	q := peerquery.Question{Replica: 3, Cluster: "c"}
	check := func(when string, want peerquery.Answer, again bool) {
		t.Helper()
		want.Replica, want.Cluster = 1, "c"
		got := l.answer(q)
		got.Info = nil
		if got != want {
			t.Errorf("%s: %+v, want %+v", when, got, want)
		}
		got.Info = new(peerquery.Info)
		state, err := checkMemberAnswer(t.Context(), q, "q:1", 1, "a:1", got)
		if (state != "") != again || (err != nil) != (got.HasRun || got.Role != peerquery.RoleUnknown) {
			t.Errorf("%s: judged %q, %v", when, state, err)
		}
	}
	check("first start", peerquery.Answer{FirstStart: true, Final: true}, false)
	l.started.Store(true)
	check("log not replayed", peerquery.Answer{}, true)
	machine.Apply([]Entry{{Index: 1, Cmd: []byte("booted 3")}})
	check("log partly replayed", peerquery.Answer{HasRun: true}, false)
	q.Replica = 4
	check("another replica", peerquery.Answer{}, true)
	l.ready.Store(true)
	check("log replayed, membership not read", peerquery.Answer{}, true)
	l.roster.newest.Store(&membership{learners: map[uint64]string{6: "f:1"}, removed: removed})
	from := startTransport(t, transport.Config{Listener: listen(t), Replica: 4, Members: members})
	conn, err := from.GetConnection(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	m := message(raftpb.Heartbeat, "")
	m.From = 4
	if err := conn.SendMessageBatch(raftpb.MessageBatch{Requests: []raftpb.Message{m}}); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the message", func() bool { return l.transport.HasHeard(4) })
	check("heard of", peerquery.Answer{Final: true, HasRun: true, Role: peerquery.RoleNotMember}, false)
	q.Replica = 5
	check("removed", peerquery.Answer{Final: true, Role: peerquery.RoleRemoved}, false)
	q.Replica = 6
	check("joining", peerquery.Answer{Final: true, Role: peerquery.RoleLearner}, false)
	q.Replica = 7
	check("unknown to a running cluster", peerquery.Answer{Final: true, Role: peerquery.RoleNotMember}, false)
	if got := l.answer(peerquery.Question{Replica: 3, Cluster: "other"}); got != (peerquery.Answer{Replica: 1, Cluster: "c", Info: got.Info}) {
		t.Errorf("a question from another cluster: %+v", got)
	}
}

// Whatever another member answers, a first start goes on only after a final answer that the replica has not run.
func FuzzMemberAnswer(f *testing.F) {
	for _, a := range []peerquery.Answer{
		{}, {Replica: 2, Cluster: "c", FirstStart: true, Final: true}, {Replica: 2, Cluster: "other", HasRun: true, WaitsToJoin: true, Role: peerquery.RoleRemoved},
	} {
		f.Add(a.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		a, err := peerquery.DecodeAnswer(payload)
		if err != nil {
			return
		}
		again, refusal := checkMemberAnswer(t.Context(), peerquery.Question{Replica: 1, Cluster: "c"}, "q:1", 2, "a:1", a)
		if good := a.Cluster == "c" && a.Replica == 2 && a.Final && !a.HasRun; again == "" && refusal == nil && !good {
			t.Errorf("%+v lets a first start go on", a)
		}
	})
}

func TestWhoMayAddAReplica(t *testing.T) {
	q := peerquery.Question{Replica: 4, Cluster: "c"}
	good := peerquery.Answer{Info: new(peerquery.Info), Replica: 1, Cluster: "c", Final: true, Role: peerquery.RoleLearner}
	for name, c := range map[string]struct {
		change func(*peerquery.Answer)
		again  bool
		reason Reason
	}{
		"added":             {func(*peerquery.Answer) {}, false, 0},
		"another cluster":   {func(a *peerquery.Answer) { a.Cluster = "d" }, false, ReasonCluster},
		"another replica":   {func(a *peerquery.Answer) { a.Replica = 2 }, true, 0},
		"removed":           {func(a *peerquery.Answer) { a.Role = peerquery.RoleRemoved }, false, ReasonRemoved},
		"has a vote":        {func(a *peerquery.Answer) { a.Role = peerquery.RoleVoter }, false, ReasonAmnesia},
		"has run":           {func(a *peerquery.Answer) { a.HasRun = true }, false, ReasonAmnesia},
		"caller is behind":  {func(a *peerquery.Answer) { a.Final = false }, true, 0},
		"caller is unaware": {func(a *peerquery.Answer) { a.Role = peerquery.RoleNotMember }, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			a := good
			c.change(&a)
			again, err := checkCaller(q, transport.Caller{Replica: 1, Addr: "a:1", Answer: a})
			if (again != "") != c.again {
				t.Errorf("again: %q", again)
			}
			if c.reason == 0 && err != nil {
				t.Error(err)
			} else if c.reason != 0 {
				refusedFor(t, err, c.reason)
			}
		})
	}
}
