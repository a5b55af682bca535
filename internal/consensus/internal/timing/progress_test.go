package timing

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const judgeEvery = 100 * time.Millisecond

// firstVerdict observes work for up to limit, and returns the first verdict and its delay.
func firstVerdict(p *Progress, limit time.Duration, work func(elapsed time.Duration) Work) (Verdict, time.Duration) {
	began := cmp.Or(p.observed, epoch)
	for elapsed := judgeEvery; elapsed < limit; elapsed += judgeEvery {
		if v := p.Judge(began.Add(elapsed), work(elapsed)); v.Resign || v.Reconnect != nil {
			return v, elapsed
		}
	}
	return Verdict{}, limit
}

// Each follower is silent, stuck or slow. The leader must resign exactly if it cannot commit and the
// followers can elect another.
func TestProgressModel(t *testing.T) {
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 0))
		voters, electable := 1+rng.IntN(7), rng.IntN(4) > 0
		var followers []Follower
		var stuck []uint64
		for id := uint64(2); id <= uint64(voters); id++ {
			f := Follower{ID: id, Replication: Task{Pending: true}, Electable: electable}
			switch rng.IntN(4) {
			case 0:
				continue
			case 1:
				f.Round = time.Duration(1 + rng.Int64N(int64(2*time.Second)))
			default:
				stuck = append(stuck, id)
			}
			followers = append(followers, f)
		}
		var p Progress
		var got Verdict
		for elapsed := judgeEvery; elapsed < 20*time.Second; elapsed += judgeEvery {
			for i, f := range followers {
				if f.Round > 0 {
					followers[i].Replication.Position = uint64(elapsed / (time.Second + 3*f.Round))
				}
			}
			v := p.Judge(epoch.Add(elapsed), Work{Term: 1, Voters: voters, Followers: followers})
			if v.Resign && !got.Resign && elapsed > 2600*time.Millisecond {
				t.Fatalf("seed %d: resigns only after %v", seed, elapsed)
			}
			got.Resign = got.Resign || v.Resign
			if v.Reconnect != nil {
				got.Reconnect = v.Reconnect
			}
		}
		var want Verdict
		leads, commits := 2*(1+len(followers)) > voters, 2*(1+len(followers)-len(stuck)) > voters
		if leads && !commits {
			want = Verdict{Reconnect: stuck, Resign: electable}
		}
		if got.Resign != want.Resign || !slices.Equal(got.Reconnect, want.Reconnect) {
			t.Fatalf("seed %d: got %+v, want %+v", seed, got, want)
		}
	}
}

func threeVoters(apply Task, f Follower) Work {
	f.ID, f.Electable = 2, true
	other := f
	other.ID = 3
	return Work{Term: 1, Voters: 3, Apply: apply, Followers: []Follower{f, other}}
}

func TestProgressPatience(t *testing.T) {
	const never = time.Minute
	pending := Task{Pending: true}
	for _, tc := range []struct {
		name string
		want time.Duration
		work func(elapsed time.Duration) Work
	}{
		{"idle", never, func(time.Duration) Work { return threeVoters(Task{}, Follower{}) }},
		{"own apply hangs", 3600 * time.Millisecond, func(time.Duration) Work { return threeVoters(pending, Follower{}) }},
		{"apply hangs everywhere", never, func(d time.Duration) Work {
			return threeVoters(pending, Follower{Replication: pending, ApplyLag: d})
		}},
		{"followers apply in a second", 7600 * time.Millisecond, func(d time.Duration) Work {
			if d > time.Second {
				d = 0
			}
			return threeVoters(pending, Follower{ApplyLag: d})
		}},
		{"followers' disks hang", never, func(d time.Duration) Work {
			return threeVoters(Task{}, Follower{Replication: pending, Round: d})
		}},
		{"short terms", never, func(d time.Duration) Work {
			w := threeVoters(pending, Follower{Replication: pending})
			w.Term = uint64(d / time.Second)
			return w
		}},
		{"long election timeout", 10100 * time.Millisecond, func(time.Duration) Work {
			w := threeVoters(Task{}, Follower{Replication: pending})
			w.ElectionTimeout = 5 * time.Second
			return w
		}},
	} {
		if _, after := firstVerdict(new(Progress), never, tc.work); (after - tc.want).Abs() > judgeEvery {
			t.Errorf("%s: verdict after %v, want %v", tc.name, after, tc.want)
		}
	}
}

func TestProgressBacksOff(t *testing.T) {
	stuck := func(time.Duration) Work { return threeVoters(Task{}, Follower{Replication: Task{Pending: true}}) }
	var p Progress
	for _, factor := range []time.Duration{1, 2, 4, 8, 8} {
		if _, after := firstVerdict(&p, time.Minute, stuck); (after - factor*patienceMin).Abs() > judgeEvery {
			t.Errorf("verdict after %v, want %d times the patience", after, int(factor))
		}
	}
	p.Judge(p.observed, threeVoters(Task{}, Follower{}))
	if p.Judge(p.observed.Add(time.Hour), stuck(0)).Resign {
		t.Error("the leader's own suspension counts as a stall")
	}
	if _, after := firstVerdict(&p, time.Minute, stuck); after > patienceMin {
		t.Errorf("verdict after %v, an hour after the last one", after)
	}
}
