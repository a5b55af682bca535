package simulation

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/raftcheck"
)

// aimReads starts reads at the moments when a server is most likely to be behind without knowing.
func (c *cluster) aimReads(e raftcheck.Event) {
	switch {
	case e == elected || e == loading || e == raftcheck.Changed:
		c.aimAt(c.present()...)
	case e == applied && c.oneIn(aimedReadEvery):
		c.aimAt(c.anyNode())
	}
}

// aimAt requests a read on each of nodes. It does not block, so servers' goroutines may call it.
func (c *cluster) aimAt(nodes ...*node) {
	for _, n := range nodes {
		select {
		case c.aimed <- n:
		default:
		}
	}
}

// readWhenAimed calls read for each request of aimAt until ctx is done. read must check that it
// sees all that was decided when it was called.
func (c *cluster) readWhenAimed(ctx context.Context, read func(context.Context, *node)) {
	var reading sync.WaitGroup
	defer reading.Wait()
	c.aimed = make(chan *node, nodesMax)
	defer func() { c.aimed = nil }()
	for {
		select {
		case n := <-c.aimed:
			reading.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, callWithin)
				defer cancel()
				read(ctx, n)
			})
		case <-ctx.Done():
			return
		}
	}
}

// checkAnswer checks how a server would respond to a read query at this moment. A real query would
// rarely arrive within the few steps in which a wrong response is possible.
func (in *instance) checkAnswer() {
	if in.log == nil {
		return
	}
	check := in.node.cluster.raft.ExpectAnswer(in.node.id)
	a := in.exports().SimAnswerRead()
	check(a.Term, a.Leads, a.Index)
}

// readPinned serves aimed reads with one client for each server, and with etcd unless that is nil.
func (s *servers) readPinned(ctx context.Context, etcd *etcdClient) {
	host, pinned := s.newClientHost(), map[int]*client.Client{}
	s.readWhenAimed(ctx, func(ctx context.Context, n *node) {
		if etcd != nil && s.oneIn(3) {
			etcd.call(ctx, n, etcd.drawRead())
			return
		}
		c, known := pinned[n.slot]
		if !known {
			pinned[n.slot] = nil // while it dials
			c, _ = s.dial(ctx, host, client.Config{Servers: []string{s.clientAddr(n.slot)}, SessionTimeout: sessionTimeout, Renew: true})
			pinned[n.slot] = c
			if c == nil {
				delete(pinned, n.slot)
			} else if w, err := s.addWatch(ctx, c, "/", true); err == nil {
				go w.follow()
			}
		}
		if c != nil {
			s.readCurrent(ctx, c)
		}
	})
	var closing sync.WaitGroup
	for _, c := range pinned {
		closing.Go(func() { closeClient(c) })
	}
	closing.Wait()
}

// readAnyhow makes one of the kinds of read that must see transaction decided, and returns the
// transaction that it has seen.
func (s *servers) readAnyhow(ctx context.Context, c *client.Client, decided client.Zxid) (seen client.Zxid, err error) {
	opts := []client.ReadOption{client.WithZxid(&seen)}
	switch s.rng.IntN(6) {
	case 0:
		opts = append(opts, client.AtLeast(decided))
	case 1:
		if err := c.Sync(ctx); err != nil {
			return 0, err
		}
		opts = append(opts, client.AtLevel(client.Session))
	}
	switch s.rng.IntN(8) {
	case 0:
		_, err = c.Get(ctx, "/", opts...)
	case 1:
		_, err = c.ChildrenPage(ctx, "/", "", 1, opts...)
	case 2:
		_, err = c.ListPage(ctx, "/", "", 1, opts...)
	case 3:
		_, _, err = c.MultiRead(ctx, []client.ReadOp{client.ExistsOf("/")}, opts...)
	case 4:
		_, _, err = c.ACL(ctx, "/", opts...)
	case 5:
		_, err = c.Descendants(ctx, "/", opts...)
	case 6:
		_, err = c.Ephemerals(ctx, "/", opts...)
	default:
		_, _, err = c.Exists(ctx, "/", opts...)
	}
	return seen, err
}

func (s *servers) readCurrent(ctx context.Context, c *client.Client) {
	decided, began := s.truth.st.Zxid(), time.Now()
	seen, err := s.readAnyhow(ctx, c, decided)
	if err != nil {
		return
	}
	s.count("aimed reads")
	if seen < decided {
		s.fail("P1: a read that began %v ago shows transaction %d, although %d was decided", time.Since(began), seen, decided)
	}
}

// readStale makes stale reads at any server until ctx is done.
func (s *servers) readStale(ctx context.Context) {
	for host := s.newClientHost(); wait(ctx, s.about(thinkMean)); {
		n := s.victim()
		visit, cancel := context.WithTimeout(ctx, s.about(sessionLasts))
		c, err := s.dialStale(visit, host, n, client.Secret{})
		if err == nil {
			for wait(visit, s.about(thinkMean)) {
				s.checkStale(visit, c, n)
			}
			closeClient(c)
		}
		cancel()
	}
}

// dialStale connects to n without a session. The token is optional.
func (s *servers) dialStale(ctx context.Context, host string, n *node, token client.Secret) (*client.Client, error) {
	return client.Dial(ctx, client.Config{
		DisableRenewal: true,
		Servers:        []string{s.clientAddr(n.slot)}, Level: client.Stale, Token: token, InsecureLogin: true, DialContext: s.clients.Host(host).Dial,
	})
}

// checkStale checks that a stale read shows a past state, and is no older than it claims.
func (s *servers) checkStale(ctx context.Context, c *client.Client, n *node) {
	var seen client.Zxid
	var current time.Time
	path := s.drawChanged().Path
	stat, exists, err := c.Exists(ctx, path, client.WithZxid(&seen), client.UpToDateAt(&current))
	if err != nil || n.retired {
		return
	}
	next := s.truth.after(seen)
	for _, last := range slices.Backward(s.truth.changes[:next]) {
		if last.Path != path {
			continue
		}
		if exists == (last.Type == client.EventDeleted) || exists && stat.Mzxid != last.Zxid {
			s.fail("P1: a stale read at transaction %d shows mzxid %d, but the last change was %v", seen, stat.Mzxid, last)
		}
		break
	}
	if next == len(s.truth.changes) {
		return
	}
	s.count("stale read misses a write")
	missed := s.truth.changedAt[next]
	if _, lost := n.clock.skewSince(missed, 0); current.Sub(missed) > lost+rounding {
		s.fail("P1: a stale read claims to be current as of %v after %v, which it lacks", current.Sub(missed), s.truth.changes[next])
	}
}
