package autoraise

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/wire"
)

const day = 24 * time.Hour

var epoch = time.Unix(1.8e9, 0)

func save(t testing.TB, timer *Timer) {
	t.Helper()
	if err := timer.Save(); err != nil {
		t.Fatal(err)
	}
}

// The model is the table in the package comment. Restarts must not change it, and rollbacks restart
// the delay.
func TestTimerMatchesModel(t *testing.T) {
	seen := map[health.RaiseState]int{}
	for seed := range uint64(20) {
		rng, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
		now, starts := epoch, uint64(1+rng.IntN(3))
		upgraded, held := now, false
		timer := Open(dir, 16, starts, day, now)
		for step := range 25 {
			save(t, timer)
			now = now.Add(time.Duration(rng.IntN(12)) * time.Hour)
			switch n := rng.IntN(40); {
			case n == 0:
				timer.Hold()
				held = true
			case n < 8: // the previous release ran in between
				starts += 2
				timer, upgraded = Open(dir, 16, starts, day, now), now
			case n < 20:
				starts++
				timer = Open(dir, 16, starts, day, now)
			}
			want := health.Raise{To: 16, State: health.RaisePending, InSeconds: int64(max(0, day-now.Sub(upgraded)).Seconds())}
			if held {
				want = health.Raise{To: 16, State: health.RaiseHeld}
			}
			got := *timer.Report(1, now)
			if got != want {
				t.Fatalf("seed %d, step %d: got %+v, want %+v", seed, step, got, want)
			}
			seen[got.State]++
		}
	}
	if len(seen) != 2 {
		t.Errorf("the runs reached only %v", seen)
	}
}

func TestHoldEndsWithItsLevel(t *testing.T) {
	dir := t.TempDir()
	timer := Open(dir, 16, 1, day, epoch)
	timer.Hold()
	save(t, timer)
	later := epoch.Add(100 * day)
	if r := Open(dir, 17, 2, day, later).Report(1, later); r.State != health.RaisePending || r.InSeconds != 86400 {
		t.Errorf("got %+v, want a raise in a day", r)
	}
}

func TestTimerRestartsForEachForgottenStandby(t *testing.T) {
	timer := Open(t.TempDir(), 16, 1, day, epoch)
	current := wire.MirrorState{Path: "/a", Phase: wire.MirrorStandby, SourceLevel: 16}
	behind := wire.MirrorState{Path: "/b", Phase: wire.MirrorStandby, SourceLevel: 15}
	now := epoch.Add(10 * day)
	timer.NoteMirrors([]wire.MirrorState{current, behind}, now)
	if r := timer.Report(1, now); r.State != health.RaiseWaiting {
		t.Errorf("got %+v, want to wait for the source of /b", r)
	}
	timer.NoteMirrors([]wire.MirrorState{current}, now)
	if r := timer.Report(1, now); r.State != health.RaisePending || r.InSeconds != 86400 {
		t.Errorf("got %+v, want a raise in a day", r)
	}
}

func FuzzOpen(f *testing.F) {
	for _, text := range []string{"", "{}", "null", `{"to":16,"held":tr`, `{"to":16,"starts":1}`, `{"to":16,"starts":1,"upgraded":"2999-01-01T00:00:00Z"}`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, FileName), text, 0o600); err != nil {
			t.Fatal(err)
		}
		timer := Open(dir, 16, 2, day, epoch)
		if r := timer.Report(1, epoch); r.InSeconds > 86400 || r.Due() && timer.saved.Upgraded.IsZero() {
			t.Errorf("got %+v", r)
		}
		if timer.unreadable == nil {
			return
		}
		save(t, timer)
		if r := Open(dir, 16, 3, day, epoch).Report(1, epoch.Add(2*day)); r.State != health.RaiseWaiting {
			t.Errorf("after a restart with an unreadable file: %+v", r)
		}
	})
}
