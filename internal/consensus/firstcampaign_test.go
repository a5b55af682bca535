package consensus

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestSoleVoterLeadsWithoutAnElectionTimeout(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		n.cfg.ElectionTimeout = time.Minute
		for _, start := range []string{"first", "second"} {
			began := time.Now()
			n.start(t)
			if submit(t, n, start); time.Since(began) > time.Second {
				t.Errorf("the %s start took %v of virtual time", start, time.Since(began))
			}
			n.stop(t)
		}
	})
}

func TestClusterCampaignsRightAfterALongReplay(t *testing.T) {
	testkit.SkipSlow(t)
	virtually(t, func(t *testing.T) {
		const timeout = 4 * time.Second
		nodes := newCluster(t, 3, func(c *Config) { c.ElectionTimeout = timeout })
		submit(t, nodes[0], "slow")
		submit(t, nodes[0], "saves the commit index")
		sameLedgers(t, nodes)
		for _, n := range nodes {
			n.stop(t)
		}
		replayed := time.Now().Add(2*timeout + time.Second)
		for _, n := range nodes {
			n.startWith(t, func([]Entry) { time.Sleep(time.Until(replayed)) })
		}
		// The replays end at the same instant, so the vote may be split.
		term := max(nodes[0].log.durable.Term(), nodes[1].log.durable.Term(), nodes[2].log.durable.Term())
		waitFor(t, "a campaign", func() bool { return nodes[0].log.durable.Term() > term })
		if late := time.Since(replayed); late < 0 || late > 10*tickDefault {
			t.Errorf("the first campaign began %v after the replay", late)
		}
	})
}
