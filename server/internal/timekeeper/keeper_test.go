package timekeeper

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/coxswain-io/coxswain/session"
)

const (
	tickMS = 100
	hourMS = 3_600_000
)

// A proposal is a step on its way to the log, or in it.
type proposal struct {
	from, step, slack session.Clock
	commitsAt         session.Mono
}

func (p proposal) applyTo(t *session.Table) bool {
	return t.AdvanceWithSlack(p.from, p.from+p.step, p.slack, nil).Applied
}

type server struct {
	Keeper
	table   *session.Table
	applied int
}

// A cluster is a model of three servers and their log.
type cluster struct {
	t         *testing.T
	now       session.Mono
	servers   [3]server
	inFlight  []proposal
	log       []proposal
	truth     *session.Table
	fixed     bool          // the slack, as below feature level 13
	leastLead session.Clock // smallest lead so far of a deadline's start over the real time
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, truth: session.NewTable(), leastLead: math.MaxInt64}
	for i := range c.servers {
		c.servers[i].table = session.NewTable()
	}
	return c
}

// pass commits what is due after ms, and checks that no deadline could have passed early.
func (c *cluster) pass(ms session.Mono) {
	c.now += ms
	var later []proposal
	for _, p := range c.inFlight {
		if p.commitsAt > c.now {
			later = append(later, p)
			continue
		}
		c.leastLead = min(c.leastLead, c.truth.Slack()-c.lag())
		p.applyTo(c.truth)
		c.log = append(c.log, p)
		if early := -c.lag() - c.leastLead; early > 0 {
			c.t.Fatalf("at %d ms, a deadline passes %d ms early", c.now, early)
		}
	}
	c.inFlight = later
}

func (c *cluster) lag() session.Clock { return session.Clock(c.now) - c.truth.Clock() }

func (c *cluster) catchUp(s *server) {
	for ; s.applied < len(c.log); s.applied++ {
		if c.log[s.applied].applyTo(s.table) {
			s.Applied(s.table, c.now)
		}
	}
}

func (c *cluster) lead(s *server, urgent bool, commitMS int) {
	if !s.Due(c.now, urgent) {
		return
	}
	step, slack := s.Step(s.table, c.now)
	if step <= 0 {
		s.Cancel()
		return
	}
	if c.fixed {
		slack = 0
	}
	c.inFlight = append(c.inFlight, proposal{s.table.Clock(), step, slack, c.now + session.Mono(commitMS)})
}

// run lets the first server lead for ms.
func (c *cluster) run(ms session.Mono, commitMS func() int) {
	for end := c.now + ms; c.now < end; {
		c.pass(tickMS / 4)
		c.catchUp(&c.servers[0])
		if c.now%tickMS == 0 {
			c.lead(&c.servers[0], false, commitMS())
		}
	}
}

func TestClockIsNeverEarly(t *testing.T) {
	for seed := range uint64(200) {
		rng, c := rand.New(rand.NewPCG(seed, 0)), newCluster(t)
		c.fixed = seed%4 == 0
		slowest := 1
		for range 3000 {
			if rng.IntN(100) == 0 {
				slowest = []int{1, 300, 1500, 10_000}[rng.IntN(4)]
			}
			c.pass(session.Mono(rng.IntN(tickMS)))
			switch s := &c.servers[rng.IntN(1+int(seed%3))]; rng.IntN(50) {
			case 0:
				s.Loaded(s.table, c.now)
			case 1, 2, 3, 4, 5:
				c.lead(s, true, rng.IntN(slowest)) // perhaps from an old value
			default:
				c.catchUp(s)
				c.lead(s, false, rng.IntN(slowest))
			}
		}
		if c.truth.Clock() == 0 {
			t.Fatalf("seed %d: the clock never moved", seed)
		}
	}
}

func TestClockKeepsTime(t *testing.T) {
	for name, test := range map[string]struct {
		leastMS, mostMS int // bounds on a commit's duration
		fixed           bool
	}{
		"one zone":             {1, 20, false},
		"regions":              {250, 350, false},
		"regions, fixed slack": {250, 350, true},
		"slow disks":           {400, 1200, false},
		"slowest supported":    {1300, 1300, false},
		"erratic":              {1, 1300, false},
	} {
		rng, c := rand.New(rand.NewPCG(1, 0)), newCluster(t)
		c.fixed = test.fixed
		commitMS := func() int { return test.leastMS + rng.IntN(test.mostMS-test.leastMS+1) }
		c.run(30_000, commitMS)
		before := c.lag()
		c.run(hourMS, commitMS)
		if lost := c.lag() - before; int(lost) > stepEveryMS+test.mostMS {
			t.Errorf("%s: the clock lost %d ms in an hour", name, lost)
		}
	}
}

// On a slow disk, a new log file delays one commit, or two if the servers start theirs in turn.
func TestClockLosesOnlyStallsBeyondSlack(t *testing.T) {
	const usualMS, stalls = 500, 20
	for _, test := range []struct {
		commitsMS []int
		lostMaxMS int // per stall
	}{
		{[]int{2200}, 0},
		{[]int{2700, 2700}, 2600},
	} {
		c := newCluster(t)
		c.run(30_000, func() int { return usualMS })
		before := c.lag()
		for range stalls {
			first := len(c.log) + len(c.inFlight)
			c.run(hourMS/stalls, func() int {
				if i := len(c.log) + len(c.inFlight) - first; i < len(test.commitsMS) {
					return test.commitsMS[i]
				}
				return usualMS
			})
		}
		if lost := c.lag() - before; int(lost) > stalls*test.lostMaxMS+stepEveryMS+usualMS {
			t.Errorf("the clock lost %d ms in %d stalls of %v ms", lost, stalls, test.commitsMS)
		}
	}
}

func TestOutageStopsClockAndBarelyRaisesSlack(t *testing.T) {
	const outageMS = 3000
	c, prompt := newCluster(t), func() int { return 5 }
	c.run(10_100, prompt)
	if c.truth.Slack() != session.MaxStepMS {
		t.Errorf("the slack is %d ms with prompt commits", c.truth.Slack())
	}
	before := c.lag()
	c.run(outageMS, func() int { return outageMS })
	c.run(2000, prompt)
	if lost := c.lag() - before; lost < outageMS-session.MaxStepMS {
		t.Errorf("the clock stopped for only %d ms", lost)
	}
	if c.truth.Slack() > session.MaxStepMS+riseMaxMS {
		t.Errorf("the slack is %d ms after one slow commit", c.truth.Slack())
	}
	c.run(60_000, prompt)
	if c.truth.Slack() != session.MaxStepMS {
		t.Errorf("the slack is still %d ms after a minute", c.truth.Slack())
	}
}

func TestSlackFallsSoonAfterSlowSpell(t *testing.T) {
	c := newCluster(t)
	c.run(15_000, func() int { return 800 })
	c.run(10_000, func() int { return 5 })
	if got := c.truth.Slack(); got > 1500 {
		t.Errorf("the slack is still %d ms", got)
	}
}
