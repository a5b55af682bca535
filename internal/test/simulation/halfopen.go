package simulation

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// A lostClient is cut off for good with writes outstanding. Random faults rarely break the two
// directions of a connection one after the other, and for longer than a session lasts.
type lostClient struct {
	*servers
	client *client.Client
	host   string
	calls  sync.WaitGroup
	writes map[string]client.WriteID // without a response, by the path that each creates
}

// loseClients cuts off clients with short and long timeouts, and may crash their server. It waits until
// their sessions have expired, which the session model checks.
func (s *servers) loseClients() {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	n := s.anyNode()
	var lost []*lostClient
	for _, timeout := range []time.Duration{2 * sessionTimeout, sessionTimeout / 2} {
		l := &lostClient{servers: s, host: s.newClientHost(), writes: map[string]client.WriteID{}}
		var err error
		l.client, err = s.dial(ctx, l.host, client.Config{Servers: []string{s.clientAddr(n.slot)}, SessionTimeout: timeout})
		if err != nil {
			s.fail("P12: a session cannot be opened without faults: %v", err)
			return
		}
		defer l.client.Detach()
		l.cutOff(n, timeout)
		lost = append(lost, l)
	}
	if !s.oneIn(3) {
		n.kill()
		time.Sleep(oneOf(s.rng, 0, 2*serverLease))
		s.settle()
	}
	for _, l := range lost {
		l.calls.Wait()
		s.setUp(l.checkUndecided)
		if s.eventually("a silent session has not expired", func(context.Context) bool { return s.model.sessions[l.client.Session().ID] == nil }) {
			s.setUp(l.checkOutcomes)
		}
	}
}

// cutOff loses first the responses and then the requests. The former may still arrive, late.
func (l *lostClient) cutOff(n *node, timeout time.Duration) {
	release := l.clients.stall(paths(hosts(n), []string{l.host})...)
	l.write("-received")
	time.Sleep(pollEvery)
	l.clients.stall(paths([]string{l.host}, hosts(n))...)
	cut := time.Now()
	time.Sleep(timeout / driftMargin)
	l.write("-lost")
	time.Sleep(pollEvery)
	before := l.client.Session().ValidUntil
	if l.oneIn(2) {
		release()
		time.Sleep(pollEvery)
	}
	until := l.client.Session().ValidUntil
	if until.After(before) {
		l.count("late response extends a session")
	}
	if until.Sub(cut) > timeout-timeout/driftMargin+rounding {
		l.fail("S6: a client relies on its session for %v after its last request that arrived; the timeout is %v", until.Sub(cut), timeout)
	}
}

func (l *lostClient) write(suffix string) {
	path := foreignPrefix + l.host + suffix
	l.calls.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), callWithin)
		defer cancel()
		_, _, err := l.client.Create(ctx, path, nil)
		if id, ok := client.WriteOf(err); ok {
			l.writes[path] = id
		}
	})
}

// checkUndecided checks that no write counts as lost while its session could still resend it.
func (l *lostClient) checkUndecided(ctx context.Context, c *client.Client) error {
	for path, id := range l.writes {
		got, err := c.Outcome(ctx, id)
		if err != nil {
			return err
		}
		s := l.model.sessions[l.client.Session().ID]
		if s != nil && !s.detached.IsZero() {
			l.count("detached session's write looked up")
		}
		if s != nil && got.Fate == client.FateNever {
			l.fail("S7: creating %s is reported as never applied, although its session lives", path)
		}
	}
	return nil
}

// checkOutcomes looks up the writes through another session.
func (l *lostClient) checkOutcomes(ctx context.Context, c *client.Client) (failed error) {
	for path, id := range l.writes {
		want := client.FateNever
		if l.truth.st.Tree().Get(path) != nil {
			want = client.FateApplied
			l.count("applied write looked up after expiry")
		}
		got, err := c.Outcome(ctx, id)
		if err == nil && got.Fate != want {
			l.fail("S7: the outcome of creating %s is %q, want %q", path, got.Fate, want)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}
