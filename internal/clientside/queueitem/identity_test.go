package queueitem

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

func TestIDSurvivesAnyMoves(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	queues := []string{"/", "/a", "/a/failed", "/ab", "/x-retry-1", "/x-retry", `/a b,c=\`, "/q/a-delayed-7", "/items"}
	names := []string{"500-0000000007", "007-0000000000-delayed-06180339887498948482", "mine-0000000001"}
	for range 2000 {
		root := []string{"/", "/namespaces/pay"}[chance.IntN(2)]
		anyQueue := func() string {
			return strings.TrimSuffix(root, "/") + strings.TrimSuffix(queues[chance.IntN(len(queues))], "/")
		}
		id := anyQueue() + "/items/" + names[chance.IntN(len(names))]
		at := id
		for range 5 {
			to, from := QueueOf(anyQueue()+"/items/x"), QueueOf(at)
			if chance.IntN(2) == 0 {
				from = to
			}
			at = movedPath(at, to, from)
			if from == to {
				from = ""
			}
			for _, p := range []string{at, failedPath(at)} {
				if ID(p) != id || QueueOf(p) != to || From(p) != from {
					t.Fatalf("%s has the ID %s and is from %q; want %s and %q", p, ID(p), From(p), id, from)
				}
			}
			// Release 0.10.0 takes the stem for the ID, and requires it to end in a number.
			stem, _ := Split(at)
			if !layout.IsDeliverable(at) || !layout.IsDeliverable(stem) || layout.IsDeliverable(failedPath(at)) ||
				nodepath.Name(layout.WithoutDelay(at)) != nodepath.Name(layout.WithoutDelay(id)) {
				t.Fatalf("servers or earlier consumers would misread %s", at)
			}
		}
	}
}

func FuzzID(f *testing.F) {
	f.Add("500-0000000007-retry-from=..%2F..%2F..%2Fads%2Fq,..=-0000000000-retry-0000000000")
	f.Add("~failed.500-0000000007-retry-0000000003.job")
	f.Add("-retry-from=..%2F..%2F..")
	f.Add("..-retry-from=..%2F..")
	f.Fuzz(func(t *testing.T, name string) {
		const root = "/namespaces/pay"
		if strings.Contains(name, "/") || strings.Trim(name, ".") == "" {
			return
		}
		p := root + "/queues/f/items/" + name
		Due(p)
		for _, derived := range []string{QueueOf(ID(p)), FailuresPath(p), From(p)} {
			if derived != "" && !nodepath.Within(derived, root) {
				t.Errorf("%s leads to %s, outside its namespace", p, derived)
			}
		}
	})
}

func TestDueIsOnlyForScheduledItems(t *testing.T) {
	due := time.Unix(1_800_000_000, 0)
	p := ScheduledPath("/q", "nightly", 7, due)
	for _, p := range []string{p, retryPath(p, 2), failedPath(movedPath(p, "/f", "/q"))} {
		if !Due(p).Equal(due) {
			t.Errorf("%s is due at %v", p, Due(p))
		}
	}
	for _, name := range []string{"500-1800000000123004711", "500-0000000000-delayed-06180339887498948482"} {
		if got := Due("/q/items/" + name); !got.IsZero() {
			t.Errorf("%s is due at %v", name, got)
		}
	}
}

func TestRefundsIgnoreSkippedVersions(t *testing.T) {
	for version, want := range map[int64]int64{0: 0, 10: 10, 1_000_000: 0, 2_000_003: 3, 1_000_010: 10, 12_345: 0} {
		if got := (Item{stat: client.Stat{Version: version}}).refunds(); got != want {
			t.Errorf("version %d: %d refunds, want %d", version, got, want)
		}
	}
}

func FuzzAppendFailure(f *testing.F) {
	f.Add([]byte(`[{"attempt":1,"time_ms":1,"error":"a"}]`), "\xff<b>"+strings.Repeat("é", 2000))
	f.Add([]byte("damaged"), strings.Repeat("\x00", 2000))
	f.Fuzz(func(t *testing.T, record []byte, text string) {
		for attempt := range int64(failuresMax + 1) {
			record = appendFailure(record, Failure{Attempt: attempt, Error: text})
			got := ParseFailures(record)
			if len(got) == 0 || len(got) > failuresMax || len(got) > 1 && len(record) > failuresBytesMax {
				t.Fatalf("%d errors in %d bytes", len(got), len(record))
			}
			if last := got[len(got)-1]; last.Attempt != attempt || len(last.Error) > failureBytesMax {
				t.Fatalf("the last error is %+v", last)
			}
		}
	})
}
