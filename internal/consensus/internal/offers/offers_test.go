package offers

import (
	"slices"
	"testing"
)

// leaderOfTerm2 has three voters, and has synced entries 5 to 9 of its term.
func leaderOfTerm2() *Replica {
	return &Replica{
		ID:          1,
		Led:         func() (uint64, uint64) { return 2, 5 },
		CommitLimit: func() uint64 { return 9 },
		Voters:      func() map[uint64]string { return map[uint64]string{1: "a", 2: "b", 3: "c"} },
		Term:        func() uint64 { return 2 },
	}
}

func TestLeaderRecordsOffer(t *testing.T) {
	var l Leader
	o, to := l.Make(leaderOfTerm2(), 2, 9)
	if o != (Offer{2, 5, 9}) || !slices.Equal(to, []uint64{2, 3}) || l.Latest() != o {
		t.Fatalf("offered %+v to %v, and recorded %+v", o, to, l.Latest())
	}
	if got := []uint64{l.Raise(1, 4), l.Raise(2, 7), l.Raise(2, 10), l.Raise(3, 7)}; !slices.Equal(got, []uint64{9, 9, 10, 7}) {
		t.Errorf("read indexes %v", got)
	}
	if o.Settled(2, 8) || !o.Settled(2, 9) || !o.Settled(3, 8) || !(Offer{}).Settled(0, 0) {
		t.Error("an offer must be settled once it is applied or its term is over")
	}
}

func TestLeaderWithholdsOffer(t *testing.T) {
	for name, change := range map[string]func(*Replica){
		"another leader's entry": func(r *Replica) { r.Led = func() (uint64, uint64) { return 1, 1 } },
		"pending change":         func(r *Replica) { r.CommitLimit = func() uint64 { return 7 } },
		"four voters": func(r *Replica) {
			r.Voters = func() map[uint64]string { return map[uint64]string{1: "a", 2: "b", 3: "c", 4: "d"} }
		},
		"closed replica": func(r *Replica) { r.Voters = func() map[uint64]string { return nil } },
		"a later leader's voters": func(r *Replica) {
			voters := r.Voters()
			r.Voters = func() map[uint64]string {
				r.Term = func() uint64 { return 3 }
				return voters
			}
		},
	} {
		var l Leader
		r := leaderOfTerm2()
		change(r)
		if _, to := l.Make(r, 2, 9); len(to) > 0 || l.Latest() != (Offer{}) {
			t.Errorf("%s: offered %+v to %v", name, l.Latest(), to)
		}
	}
}

func TestFollowerCommits(t *testing.T) {
	var f Follower
	want := func(what string, got, want uint64) {
		t.Helper()
		if got != want {
			t.Errorf("%s: commits entry %d, want %d", what, got, want)
		}
	}
	want("offer alone", f.Offered(Offer{2, 5, 9}), 0)
	want("acknowledged in an earlier term", f.Acknowledged(1, 9), 0)
	want("entry of an earlier term", f.Acknowledged(2, 4), 0)
	want("part of the offer", f.Acknowledged(2, 6), 6)
	want("repeated acknowledgement", f.Acknowledged(2, 6), 0)
	want("beyond the offer", f.Acknowledged(2, 12), 9)
	want("offer after the acknowledgement", f.Offered(Offer{2, 5, 20}), 12)
	want("acknowledged in a later term", f.Acknowledged(4, 15), 0)
	want("late acknowledgement", f.Acknowledged(2, 20), 0)
	want("offer of the later term", f.Offered(Offer{4, 13, 14}), 14)
}
