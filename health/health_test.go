package health_test

import (
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/health"
)

func TestTheProblemsOfAllServersAreOneList(t *testing.T) {
	at := time.Date(2026, 5, 4, 3, 2, 1, 0, time.UTC)
	silent := func(since time.Time) health.Problem {
		return health.Problem{Code: health.MemberSilent, Server: 3, Since: since}
	}
	c := health.Cluster{Servers: []health.Server{
		{ID: 1, Answers: true, Report: &health.Report{Ready: true, Applied: 100, Problems: []health.Problem{silent(at.Add(time.Minute))}}},
		{ID: 2, Answers: true, Report: &health.Report{Applied: 90, Problems: []health.Problem{silent(at), {Code: health.NoQuorum, Server: 2}}}},
		{ID: 3},
		{ID: 4, Answers: true}, // without a report
	}}
	c.Complete()
	if len(c.Problems) != 2 || c.Problems[0].Code != health.NoQuorum || !c.Problems[1].Since.Equal(at) {
		t.Errorf("want the lost quorum first, and the silent server once, since it was first missed: %+v", c.Problems)
	}
	if c.Servers[0].Behind != 0 || c.Servers[1].Behind != 10 {
		t.Errorf("behind by %d and %d", c.Servers[0].Behind, c.Servers[1].Behind)
	}
	if s := c.Servers[2].SilentSince; s == nil || !s.Equal(at) || c.Servers[3].SilentSince != nil {
		t.Errorf("silent since %v and %v", s, c.Servers[3].SilentSince)
	}
}

// A server that has just died is a problem at once, although the others report it only later.
func TestSilentServersAreProblems(t *testing.T) {
	c := health.Cluster{Servers: []health.Server{{ID: 1, Answers: true}, {ID: 2, RaftAddr: "b:7182", Error: "connection refused"}}}
	c.Complete()
	if len(c.Problems) != 1 || c.Problems[0].Code != health.MemberSilent || c.Problems[0].Server != 2 || c.Problems[0].What != "server 2 does not answer" ||
		c.Problems[0].Do != "start it or check its network; it should be at b:7182 (connection refused)" {
		t.Errorf("%+v", c.Problems)
	}
}

func TestAReportIsSmall(t *testing.T) {
	r := &health.Report{Ready: true, Applied: 7}
	for range 1000 {
		r.Problems = append(r.Problems, health.Problem{Code: health.DiskFull, What: strings.Repeat("x", 10_000)})
	}
	text := r.Marshal()
	if got, err := health.UnmarshalReport(text); err != nil || len(text) > 32<<10 || got.Applied != 7 || len(got.Problems) == 0 {
		t.Errorf("%d bytes: %+v, %v", len(text), got, err)
	}
	if len(r.Problems) != 1000 || len(r.Problems[0].What) != 10_000 {
		t.Error("the report itself was cut")
	}
	if _, err := health.UnmarshalReport([]byte("x")); err == nil {
		t.Error("nonsense is a report")
	}
}

func TestHowLongSomethingHasLasted(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second: "0s", 41*time.Second + 900*time.Millisecond: "41s", 200 * time.Second: "3m20s", 5*time.Hour + 9*time.Minute: "5h09m", 300 * time.Hour: "12d",
	} {
		if got := health.Lasted(d); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}

func TestClusterReportsUnreadyServer(t *testing.T) {
	c := health.Cluster{Servers: []health.Server{{ID: 2, Answers: true, Report: &health.Report{}}}}
	c.Complete()
	if len(c.Problems) != 1 || c.Problems[0].Attributed() != "server 2 is not ready: it knows no leader" {
		t.Errorf("%+v", c.Problems)
	}
}

func TestProblemNamesItsServer(t *testing.T) {
	p := health.Problem{Server: 1, What: "server 12 does not answer"}
	if got := p.Attributed(); got != "server 1: server 12 does not answer" {
		t.Error(got)
	}
}

func TestFailoverRiskNamesServersThatOthersCannotReplace(t *testing.T) {
	server := func(id uint64, clients int64, spare *int64) health.Server {
		return health.Server{ID: id, Answers: true, Report: &health.Report{Ready: true, ClientBytes: clients, SpareBytes: spare}}
	}
	busy := server(1, 41, new(int64(100)))
	for name, test := range map[string]struct {
		others []health.Server
		atRisk bool
	}{
		"alone":            {nil, false},
		"enough together":  {[]health.Server{server(2, 9, new(int64(20))), server(3, 9, new(int64(21)))}, false},
		"too little":       {[]health.Server{server(2, 9, new(int64(20))), server(3, 9, new(int64(20)))}, true},
		"one is down":      {[]health.Server{server(2, 9, new(int64(40))), {ID: 3}}, true},
		"one has no limit": {[]health.Server{server(2, 9, new(int64(0))), server(3, 9, nil)}, false},
	} {
		c := health.Cluster{Servers: append(test.others, busy)}
		c.Complete()
		atRisk := len(c.Problems) == 1 && c.Problems[0].Code == health.FailoverAtRisk && c.Problems[0].Server == 1
		if atRisk != test.atRisk || !atRisk && len(c.Problems) > 0 {
			t.Errorf("%s: %+v", name, c.Problems)
		}
	}
}

func TestStoppingIsSuggestedOnlyIfAQuorumRemains(t *testing.T) {
	for states, want := range map[string]bool{
		"full ready ready": true, "full ready ready ready down": true,
		"full": false, "full ready": false, "full ready down": false, "full full ready": false, "full ready observer": false,
	} {
		var c health.Cluster
		for i, state := range strings.Fields(states) {
			s := health.Server{ID: uint64(i + 1), Role: "voter", Report: &health.Report{Ready: true}}
			switch state {
			case "full":
				s.Report.Problems = []health.Problem{{Code: health.DiskFull, Server: s.ID}}
			case "down":
				s.Report = nil
			case "observer":
				s.Role = state
			}
			c.Servers = append(c.Servers, s)
		}
		c.Complete()
		if advice := c.Problems[0].Do; strings.Contains(advice, "stop server 1") != want {
			t.Errorf("%s: the advice is %q", states, advice)
		}
	}
}
