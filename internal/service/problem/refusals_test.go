package problem

import (
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
)

func TestRefusalsAreLoggedOncePerMinuteAndRaiseProblem(t *testing.T) {
	var log strings.Builder
	list, now := New(zerolog.New(&log)), time.Unix(1e9, 0)
	refusals := NewRefusals(list, 1)
	for range 90 {
		for _, namespace := range []string{"pay", "ads"} {
			refusals.Add(now, Refusal{health.QuotaReached, "write rate", namespace}, "too fast")
		}
		now = now.Add(time.Second)
		refusals.Check(now)
	}
	if got := log.String(); strings.Count(got, "\n") != 4 || !strings.Contains(got, `"rejected":60,"namespace":"ads"`) {
		t.Errorf("want two lines per namespace, got:\n%s", got)
	}
	// Users of other namespaces can read the status.
	if got := list.Current(); len(got) != 1 || got[0].What != "requests are being rejected: write rate" {
		t.Errorf("problems: %+v", got)
	}
	if refusals.Check(now.Add(RefusalsFor)); len(list.Current())+len(refusals.recent) > 0 {
		t.Errorf("after a quiet minute: %+v, %v", list.Current(), refusals.recent)
	}
}
