package tokenbucket

import (
	"cmp"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"golang.org/x/time/rate"
)

const startMS = 1_800_000_000_000

// world is a cluster with one bucket, whose clock steps every 500 ms.
type world struct {
	t       *testing.T
	data    []byte
	mtimeMS int64
	nowMS   int64 // since startMS
	cluster int64
	clockMS int64 // the cluster clock at startMS
	skewMS  int64 // the error of the next timestamp
}

func newWorld(t *testing.T, rate float64, burst int64) *world {
	full := Bucket{Rate: rate, Burst: burst, DrawsMS: 1, Level: float64(burst)}
	return &world{t: t, data: full.Encode(), mtimeMS: startMS, cluster: 1}
}

func (w *world) try(request []byte) (Bucket, int64, error) {
	now := Time{Cluster: w.cluster, ClockMS: w.clockMS + w.nowMS/500*500, SlackMS: 1000, WallMS: startMS + w.nowMS + w.skewMS}
	b, count, err := Apply(Node{Data: w.data, MtimeMS: w.mtimeMS}, request, now)
	if err == nil {
		w.data, w.mtimeMS = b.Encode(), now.WallMS
	}
	return b, count, err
}

func (w *world) apply(request []byte) (Bucket, int64) {
	w.t.Helper()
	b, count, err := w.try(request)
	if err != nil {
		w.t.Fatal(err)
	}
	return b, count
}

func TestBucketMatchesXTimeRate(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		limit, burst := 0.5+100*random.Float64(), 1+random.IntN(20)
		w, reference := newWorld(t, limit, int64(burst)), rate.NewLimiter(rate.Limit(limit), burst)
		for step := range 200 {
			w.nowMS += random.Int64N(1 << random.IntN(11))
			now := time.UnixMilli(startMS + w.nowMS)
			if random.IntN(30) == 0 {
				limit, burst = 0.5+100*random.Float64(), 1+random.IntN(20)
				w.apply(SetLimit(limit, int64(burst)))
				reference.SetLimitAt(now, rate.Limit(limit))
				reference.SetBurstAt(now, burst)
			}
			n, patience := 1+random.IntN(burst+1), time.Duration(random.IntN(3))*time.Second
			b, granted := w.apply(Reserve(Call{int64(n), patience.Milliseconds()}))
			r := reference.ReserveN(now, n)
			want := r.DelayFrom(now) <= patience
			if !want {
				r.CancelAt(now)
			} else if b.Level < 0 && random.IntN(4) == 0 {
				b, _ = w.apply(Refund(Span{b.End() - int64(n), b.End()}))
				r.CancelAt(now)
			}
			if want != (granted == 1) || math.Abs(b.Level-reference.TokensAt(now)) > 1e-4 {
				t.Fatalf("seed %d, step %d: granted %d at level %g, want %t at %g", seed, step, granted, b.Level, want, reference.TokensAt(now))
			}
		}
	}
}

// use is a reservation, whose caller acts at atMS.
type use struct {
	atMS        float64
	tokens, end int64
}

// excessMS returns how far uses go beyond a perfect bucket, in time of refill.
func excessMS(uses []use, limit float64, burst int64) float64 {
	slices.SortFunc(uses, func(a, b use) int { return cmp.Compare(a.atMS, b.atMS) })
	level, atMS, lowest := float64(burst), 0.0, 0.0
	for _, u := range uses {
		level = min(float64(burst), level+(u.atMS-atMS)/1000*limit) - float64(u.tokens)
		atMS, lowest = u.atMS, min(lowest, level)
	}
	return -lowest / limit * 1000
}

func TestBucketKeepsLimit(t *testing.T) {
	const hourMS = 3_600_000
	for name, test := range map[string]struct {
		skewsMS     []int64
		moves       bool
		toleranceMS float64
	}{
		"exact clocks":   {[]int64{0}, false, 0.001},
		"other clusters": {[]int64{0}, true, skewMS},
		"50 ms apart":    {[]int64{0, 25, -25}, false, 50.001},
		"an hour ahead":  {[]int64{0, 0, hourMS}, false, 1000},
		"an hour behind": {[]int64{0, 0, -hourMS}, false, 1000},
	} {
		for seed := range uint64(300) {
			random := rand.New(rand.NewPCG(seed, 0))
			limit, burst := 1+100*random.Float64(), 1+random.Int64N(1<<random.IntN(9))
			w := newWorld(t, limit, burst)
			var uses []use
			for range 200 {
				w.nowMS += random.Int64N(1 << random.IntN(11))
				w.skewMS = test.skewsMS[random.IntN(len(test.skewsMS))]
				if test.moves && w.nowMS > 0 && random.IntN(100) == 0 {
					w.cluster++
					w.clockMS = random.Int64N(hourMS)
					w.nowMS += hourMS * 10 // the sleepers have finished
				}
				if i := len(uses) - 1 - random.IntN(4); i >= 0 && random.IntN(3) == 0 {
					w.apply(Refund(Span{uses[i].end - uses[i].tokens, uses[i].end}))
					uses = slices.Delete(uses, i, i+1)
					continue
				}
				n := 1 + random.Int64N(1+random.Int64N(burst))
				if b, granted := w.apply(Reserve(Call{n, random.Int64N(3) * 2000})); granted == 1 {
					uses = append(uses, use{float64(w.nowMS) + b.waitMS(b.End()), n, b.End()})
				}
			}
			if excess := excessMS(uses, limit, burst); excess > test.toleranceMS {
				t.Errorf("%s, seed %d: the limit is exceeded by %.3f ms of refill", name, seed, excess)
				break
			}
		}
	}
}

// Each process is 2 ms from a server with the given clock error, and keeps waiting for one token.
func TestBucketDeliversRateWithWrongClock(t *testing.T) {
	const limit, seconds, hourMS = 50, 60, 3_600_000
	for _, skewsMS := range [][]int64{{hourMS}, {0, hourMS}, {0, 0, hourMS}, {0, 0, -hourMS}, {hourMS, 0, 0, hourMS, 0, 0}} {
		for _, burst := range []int64{1, 5, 500} {
			w := newWorld(t, limit, burst)
			var uses []use
			nextMS := make([]int64, len(skewsMS))
			for w.nowMS < seconds*1000 {
				i := slices.Index(nextMS, slices.Min(nextMS))
				w.nowMS, w.skewMS = nextMS[i], skewsMS[i]
				b, _ := w.apply(Reserve(Call{1, foreverMS}))
				nextMS[i] += int64(math.Ceil(b.waitMS(b.End()))) + 2
				uses = append(uses, use{atMS: float64(nextMS[i]), tokens: 1})
			}
			share, excess := float64(int64(len(uses))-burst)/limit/seconds, excessMS(uses, limit, burst)
			t.Logf("clocks %v, burst %d: %.0f%% of the rate, excess %.0f ms", skewsMS, burst, 100*share, excess)
			if share < 0.8 || excess > 1000 {
				t.Fail()
			}
		}
	}
}

func TestBucketReusesCanceledTokens(t *testing.T) {
	const callers = 1800
	w := newWorld(t, 1, 1)
	w.apply(Reserve(slices.Repeat([]Call{{1, foreverMS}}, callers)...))
	w.apply(Refund(Span{2, 3}))
	b, granted := w.apply(Reserve(Call{1, 2000}, Call{1, foreverMS}))
	if granted != 1 || b.End() != 3 {
		t.Errorf("granted %d: %s", granted, w.data)
	}
	for _, i := range rand.New(rand.NewPCG(1, 0)).Perm(callers) {
		b, _ = w.apply(Refund(Span{int64(i), int64(i + 1)}))
	}
	if b.Level != 1 || len(b.Free) > 0 {
		t.Errorf("after all callers have canceled: %s", w.data)
	}
}

func TestBucketIgnoresAnotherClustersClock(t *testing.T) {
	for _, clockMS := range []int64{0, 1e9} {
		w := newWorld(t, 1, 100)
		w.clockMS = 1e6
		w.apply(Reserve(Call{100, 0}))
		w.cluster, w.clockMS, w.nowMS = 2, clockMS, 3000+skewMS
		if b, _ := w.apply(Reserve()); b.Level != 3 {
			t.Errorf("clock %d: level %g, want 3", clockMS, b.Level)
		}
	}
}

// After slow commits, the cluster clock can catch up by more than the slack that it has by then.
func TestBucketFollowsLeapOfClusterClockOnlyBeyondSlack(t *testing.T) {
	w := newWorld(t, 10, 100)
	w.apply(Reserve(Call{100, 0}))
	w.clockMS += 1100
	if b, _ := w.apply(Reserve()); b.Level != 1 {
		t.Errorf("level %g, want 1", b.Level)
	}
}

func TestBucketYieldsAfterDebtIsPaid(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.apply(Reserve(Call{2, 0}, Call{2, foreverMS}))
	w.apply(Yield())
	if b, granted := w.apply(Reserve(Call{1, foreverMS})); granted != 0 || b.Reserves() || b.Level != -2 {
		t.Errorf("granted %d while yielding: %s", granted, w.data)
	}
	w.nowMS += 2500
	w.apply(Yield())
	const want = `{"rate":1,"burst":2,"limit":2,"draws_ms":1800000002500,"tokens":0.5,"taken":4,"clock_ms":1800000002500}`
	if _, _, err := w.try(Reserve()); !errors.Is(err, ErrClientsRefill) || string(w.data) != want {
		t.Errorf("got %v and %s", err, w.data)
	}
	w.nowMS += yieldMS
	if b, granted := w.apply(Reserve(Call{2, 0})); granted != 1 || !b.Reserves() {
		t.Errorf("granted %d afterwards: %s", granted, w.data)
	}
}
