package health_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/health"
)

// In each case, server 1 blames its peers for its own fault.
func TestCompleteCorrectsMisplacedBlame(t *testing.T) {
	silent := func(id uint64) health.Problem {
		return health.Problem{Code: health.MemberSilent, Server: id, Do: "start it or check its network"}
	}
	for name, test := range map[string]struct {
		first  health.Report
		broken []health.BrokenLink // as server 2 sees them
		want   []health.Code
	}{
		"cut off from the leader": {
			first: health.Report{Problems: []health.Problem{
				{Code: health.NoQuorum, Server: 1, Do: "start server 2 at b:7182 (timeout), server 3 at c:7182 (timeout)"}, silent(2), silent(3),
			}},
			broken: []health.BrokenLink{{From: 3, To: 1}, {From: 1, To: 3}},
			want:   []health.Code{health.LinkBroken, health.NoQuorum},
		},
		"deposed while stalled": {
			first: health.Report{Leader: 1, Problems: []health.Problem{{Code: health.DiskStalled, Server: 1}, silent(2)}},
			want:  []health.Code{health.DiskStalled},
		},
		"silent without a known cause": {
			first: health.Report{Leader: 3, Ready: true},
			want:  []health.Code{health.MemberSilent},
		},
	} {
		c := health.Cluster{Leader: test.first.Leader, Servers: []health.Server{
			{ID: 1, Role: "voter", Answers: true, Report: &test.first},
			{ID: 2, Role: "voter", Answers: true, Report: &health.Report{Ready: true, Leader: 3, BrokenLinks: test.broken}},
			{ID: 3, Role: "voter", Answers: true, Report: &health.Report{Ready: true, Leader: 3, Problems: []health.Problem{silent(1)}}},
		}}
		c.Complete()
		matches := func(p health.Problem, code health.Code) bool {
			return p.Code == code && p.Server == 1 && !strings.Contains(p.Do, "start")
		}
		if c.Leader != 3 || c.Servers[2].Role != "leader" || !slices.EqualFunc(c.Problems, test.want, matches) {
			t.Errorf("%s: leader %d, problems %+v", name, c.Leader, c.Problems)
		}
	}
}

func TestCompleteReportsFailedQueries(t *testing.T) {
	ready := &health.Report{Ready: true, Leader: 1}
	for want, second := range map[string]health.Server{
		"server 2 accepts no new connections from server 1": {Answers: true, Report: ready},
		"server 2 does not answer":                          {},
	} {
		second.ID, second.Role, second.Error = 2, "voter", "timed out"
		c := health.Cluster{Asked: 1, Leader: 1, Servers: []health.Server{{ID: 1, Role: "leader", Answers: true, Report: ready}, second}}
		c.Complete()
		if len(c.Problems) != 1 || c.Problems[0].What != want || strings.Contains(c.Problems[0].Do, "start") {
			t.Errorf("got %+v, want %q", c.Problems, want)
		}
	}
}

func TestCompleteBlamesNoNetworkForAStartingServer(t *testing.T) {
	silent := health.Problem{Code: health.MemberSilent, Server: 2}
	c := health.Cluster{Asked: 1, Leader: 1, Servers: []health.Server{
		{ID: 1, Role: "leader", Answers: true, Report: &health.Report{Ready: true, Leader: 1, Problems: []health.Problem{silent}}},
		{ID: 2, Role: "voter", Answers: true, Starting: true},
	}}
	c.Complete()
	if len(c.Problems) != 1 || c.Problems[0].What != "server 2 is not ready: it is starting" {
		t.Errorf("problems %+v", c.Problems)
	}
}
