package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// askPeers queries every server but self concurrently, which takes at most two seconds. It calls
// heard sequentially with each result.
func askPeers(ctx context.Context, ask func(context.Context, string) (peerquery.Answer, error), self uint64, addrs map[uint64]string, heard func(id uint64, answer peerquery.Answer, err error)) {
	var hearing sync.Mutex
	var asking sync.WaitGroup
	for id, addr := range addrs {
		if id == self {
			continue
		}
		asking.Go(func() {
			answer, err := ask(ctx, addr)
			hearing.Lock()
			defer hearing.Unlock()
			heard(id, answer, err)
		})
	}
	asking.Wait()
}

// askRunning is like askPeers, but reports only the running members of this cluster.
func askRunning(ctx context.Context, t *transport.Transport, self peerquery.Question, addrs map[uint64]string, heard func(id uint64, answer peerquery.Answer)) {
	askPeers(ctx, t.Ask, self.Replica, addrs, func(id uint64, answer peerquery.Answer, err error) {
		if err == nil && answer.Runs(id, self.Cluster) {
			heard(id, answer)
		}
	})
}

// PeerWatchers returns the result of [Config].Watchers on each other member that supports it and responds
// within two seconds.
func (l *Log) PeerWatchers(ctx context.Context) map[uint64][]byte {
	all := map[uint64][]byte{}
	askPeers(ctx, l.transport.AskWatchers, l.cfg.ReplicaID, l.knownMembers(), func(id uint64, answer peerquery.Answer, err error) {
		if err == nil && answer.Runs(id, l.cfg.Cluster) && answer.Info.Watchers != nil {
			all[id] = answer.Info.Watchers
		}
	})
	return all
}

// question returns the query that asks a peer what it knows about this replica.
func (c *Config) question() peerquery.Question {
	return peerquery.Question{Replica: c.ReplicaID, Cluster: c.Cluster}
}

// reachError summarizes why a query failed.
func reachError(err error) string {
	var code syscall.Errno
	var name *net.DNSError
	switch {
	case errors.As(err, &code):
		return code.Error()
	case errors.As(err, &name):
		return fmt.Sprintf("the name %q: %s", name.Name, name.Err)
	case errors.Is(err, io.EOF):
		return "connection closed without a response; is this its raft port?"
	case errors.Is(err, net.ErrClosed), errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "timed out"
	}
	return err.Error()
}
