package consensus

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
)

func TestJoiningOverTLS(t *testing.T) {
	virtually(t, func(t *testing.T) {
		ca := certificates.NewAuthority(t, "peers")
		secure := func(c *Config) { c.TLS = TLSFiles(ca.Issue(t, t.TempDir(), "127.0.0.1")) }
		first := newNode(t, 1, freeAddrs(t, 1))
		secure(&first.cfg)
		first.start(t)
		submit(t, first, "before")
		second := newJoiner(t, 2, secure)
		join(t, first, second)
		if got := sameLedgers(t, []*node{first, second}); got[0] != "before" {
			t.Errorf("machines have %q", got)
		}
	})
}

// The member that added a server need not live until it has caught up.
func TestWhoeverLeadsGivesTheVote(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		fresh := newJoiner(t, 4, nil)
		opened := make(chan error, 1)
		go func() { opened <- fresh.open() }()
		waitFor(t, "the new server to wait", func() bool { return strings.Contains(fresh.lines.String(), "waiting to be added") })
		leader := leaderOf(t, nodes)
		ctx, cancel := testContext()
		defer cancel()
		if err := leader.log.AddMember(ctx, 4, fresh.cfg.RaftAddr); err != nil {
			t.Fatal(err)
		}
		if err := <-opened; err != nil {
			t.Fatal(err)
		}
		leader.stop(t)
		barrierOn(t, fresh)
		submit(t, fresh, fmt.Sprint("booted ", 4))
		waitFor(t, "the vote", func() bool { return fresh.log.Status().Members[4] != "" })
		leader.start(t)
		sameLedgers(t, append(nodes, fresh))
	})
}

// A new server that waits and is stopped, or killed, has not joined: it waits again.
func TestWaitingToBeAddedCanBeInterrupted(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newJoiner(t, 4, nil)
		for round := range 2 {
			interrupt := make(chan struct{})
			n.cfg.Interrupt = interrupt
			opened := make(chan error, 1)
			go func() { opened <- n.open() }()
			waitFor(t, "the new server to wait", func() bool { return strings.Count(n.lines.String(), "run coxswain members add") > round })
			close(interrupt)
			refusedFor(t, <-opened, ReasonInterrupted)
		}
	})
}
