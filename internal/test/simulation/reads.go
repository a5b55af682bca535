package simulation

import (
	"context"
	"sort"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/internal/test/history"
	"github.com/coxswain-io/coxswain/internal/test/raftcheck"
	"github.com/coxswain-io/coxswain/server/consensus/readindex"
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
	a := any(in.log).(interface{ SimAnswerRead() readindex.Answer }).SimAnswerRead() // see package overlay
	check(a.Term, a.Leads, a.Index)
}

// readPinned serves aimed reads with one client for each server, and with etcd unless that is nil.
func (s *servers) readPinned(ctx context.Context, etcd *etcdClient) {
	host, pinned := s.newClientHost(), map[int]*client.Client{}
	s.readWhenAimed(ctx, func(ctx context.Context, n *node) {
		if etcd != nil && s.oneIn(3) {
			etcd.call(ctx, n, &pb.RangeRequest{Key: []byte(etcdKeys[0])})
			return
		}
		c, known := pinned[n.slot]
		if !known {
			pinned[n.slot] = nil // while it dials
			c, _ = s.dial(ctx, host, client.Config{Servers: []string{s.clientAddr(n.slot)}, SessionTimeout: sessionTimeout, Renew: true})
			pinned[n.slot] = c
			if c == nil {
				delete(pinned, n.slot)
			} else if w, err := c.AddWatch(ctx, "/", client.Recursive()); err == nil {
				go s.followAll(w)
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

// followAll compares a watch on the whole tree with the truth, until its client is closed. Unlike
// the workload's watches, it stays on a server that falls behind and loads a snapshot.
func (s *servers) followAll(w *client.PersistentWatch) {
	next := -1 // in the truth's changes; unknown until the first event
	after := func(zxid client.Zxid) int {
		return sort.Search(len(s.truth.changes), func(i int) bool { return s.truth.changes[i].Zxid > zxid })
	}
	for e := range w.C() {
		if next < 0 {
			next = after(e.Zxid - 1)
		}
		changes := s.truth.changes
		for next < len(changes) && hiddenFromAnonymous(changes[next].Path) {
			next++
		}
		switch got := (history.Change{Zxid: e.Zxid, Type: e.Type, Path: e.Path}); {
		case e.Type == client.EventGap:
			s.count("watch gap")
			next = after(e.Zxid)
		case next == len(changes) || changes[next] != got:
			s.fail("P6: a watch on all nodes reports %v, but the next change is %v", got, changes[next:min(next+1, len(changes))])
			return
		default:
			next++
		}
	}
}

func (s *servers) readCurrent(ctx context.Context, c *client.Client) {
	decided, began := s.truth.st.Zxid(), time.Now()
	var seen client.Zxid
	if _, _, err := c.Exists(ctx, "/", client.WithZxid(&seen)); err != nil {
		return
	}
	s.count("aimed reads")
	if seen < decided {
		s.fail("P1: a read that began %v ago shows transaction %d, although %d was decided", time.Since(began), seen, decided)
	}
}

func hiddenFromAnonymous(path string) bool {
	return access.Reserved(path) || nodepath.Within(path, namespaceRoot)
}
