package simulation

import (
	"context"
	"errors"
	"fmt"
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
	for i := range 1 + l.rng.IntN(2) {
		l.write(fmt.Sprint("-received-", i))
	}
	time.Sleep(pollEvery)
	if l.oneIn(4) {
		l.calls.Go(func() { closeClient(l.client) })
		time.Sleep(pollEvery)
	}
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
		want, n := client.FateNever, l.truth.st.Tree().Get(path)
		if n != nil {
			want = client.FateApplied
			l.count("applied write looked up after expiry")
		}
		got, err := c.Outcome(ctx, id)
		if err == nil && (got.Fate != want || n != nil && got.Zxid != n.Stat().Czxid) {
			l.fail("S7: the outcome of creating %s is %q in transaction %d, want %q", path, got.Fate, got.Zxid, want)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// renewWithWrites expires the session of a client that renews it. Of its pending writes, some were
// applied, some were lost, and some were never sent.
func (s *servers) renewWithWrites() {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	host, all := []string{s.newClientHost()}, hosts(s.present()...)
	c, err := s.dial(ctx, host[0], client.Config{SessionTimeout: abandonedTimeout, Renew: true})
	if err != nil {
		s.fail("P12: a session cannot be opened without faults: %v", err)
		return
	}
	defer closeClient(c)
	var writing sync.WaitGroup
	defer writing.Wait()
	write := func(suffix string) {
		for i := range 2 {
			writing.Go(func() { s.createOnce(ctx, c, fmt.Sprint(foreignPrefix, host[0], suffix, i)) })
		}
		time.Sleep(pollEvery)
	}
	first := c.Session().ID
	defer s.clients.stall(paths(all, host)...)()
	write("-received-")
	defer s.clients.stall(paths(host, all)...)()
	write("-lost-")
	s.eventually("a silent session has not expired", func(context.Context) bool { return s.model.sessions[first] == nil })
	write("-unsent-")
}

// createOnce creates a new node, and checks the result against the truth.
func (s *servers) createOnce(ctx context.Context, c *client.Client, path string) {
	_, stat, err := c.Create(ctx, path, nil)
	n := s.truth.st.Tree().Get(path)
	switch {
	case err == nil && (n == nil || n.Stat().Czxid != stat.Czxid), err != nil && n != nil && !client.Unknown(err):
		s.fail("P3: creating %s returns transaction %d and %v (exists: %t)", path, stat.Czxid, err, n != nil)
	case err == nil && c.Session().Renewals > 0:
		s.count("write outlasts a renewal")
	}
}

// outlastOutage leaves a session's server without a quorum for twice the timeout.
func (s *servers) outlastOutage() {
	n := s.anyNode()
	s.inSession(client.Config{Servers: []string{s.clientAddr(n.slot)}}, func(ctx context.Context, c *client.Client) error {
		for _, other := range s.members() {
			if other != n {
				other.kill()
			}
		}
		// An attachment that waits for the quorum would void the expiry.
		release := s.clients.stall(paths([]string{"operator"}, hosts(n))...)
		time.Sleep(2 * sessionTimeout)
		release()
		s.settle()
		if err := c.Sync(ctx); err != nil {
			s.fail("S3: a session does not outlast a lost quorum: %v", err)
		}
		s.count("session outlasts an outage")
		return nil
	})
}
