package problem_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/service/problem"
)

func TestAProblemIsLoggedWhenItBeginsAndWhenItEnds(t *testing.T) {
	var out bytes.Buffer
	l := problem.New(zerolog.New(&out))
	began := time.Now()
	full := health.Problem{Code: health.DiskFull, Server: 1, What: "disk nearly full", Do: "free space"}
	slow := health.Problem{Code: health.DiskSlow, Server: 1, What: "the disk is slow"}

	l.Set(began, true, slow, "")
	l.Set(began, true, full, "")
	l.Follow(health.Problem{Code: health.MemberSilent, Server: 2})
	full.What = "disk fuller still"
	l.Set(began.Add(time.Second), true, full, "") // it goes on

	if got := l.Current(); len(got) != 3 || got[0].What != "disk fuller still" || !got[0].Since.Equal(began) {
		t.Errorf("the gravest is not first, with its newest text and its first time: %+v", got)
	}
	for range 2 { // the second time there is none
		l.Set(began.Add(41*time.Second), false, full, "there is room again")
	}
	l.End(began, health.MemberSilent, 2, "server 2 answers again")
	l.Forget(health.DiskSlow)
	if got := l.Current(); len(got) != 0 {
		t.Errorf("%+v", got)
	}

	var said []string
	for line := range strings.Lines(out.String()) {
		var l struct{ Level, Message, Problem string }
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatal(err)
		}
		said = append(said, l.Level+" "+l.Problem+": "+l.Message)
	}
	want := []string{"warn disk-slow: the disk is slow", "error disk-full: disk nearly full", "info disk-full: there is room again after 41 s"}
	if !slices.Equal(said, want) {
		t.Errorf("the log says\n%s", strings.Join(said, "\n"))
	}
}
