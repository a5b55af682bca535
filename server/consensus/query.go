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

	"github.com/coxswain-io/coxswain/server/consensus/peerquery"
	"github.com/coxswain-io/coxswain/server/consensus/transport"
)

// askRunning queries the peers concurrently for at most two seconds. It calls heard sequentially
// for each running member of this cluster.
func askRunning(ctx context.Context, t *transport.Transport, self peerquery.Question, addrs map[uint64]string, heard func(id uint64, answer peerquery.Answer)) {
	var hearing sync.Mutex
	var asking sync.WaitGroup
	for id, addr := range addrs {
		if id == self.Replica {
			continue
		}
		asking.Go(func() {
			answer, err := t.Ask(ctx, addr)
			if err != nil || !answer.Runs(id, self.Cluster) {
				return
			}
			hearing.Lock()
			defer hearing.Unlock()
			heard(id, answer)
		})
	}
	asking.Wait()
}

// PeerWatchers returns the result of [Config].Watchers on each other member that supports it and responds
// within two seconds.
func (l *Log) PeerWatchers(ctx context.Context) map[uint64][]byte {
	var mu sync.Mutex
	var asking sync.WaitGroup
	all := map[uint64][]byte{}
	for id, name := range l.knownMembers() {
		if id == l.cfg.ReplicaID {
			continue
		}
		asking.Go(func() {
			answer, err := l.transport.AskWatchers(ctx, name)
			if err == nil && answer.Runs(id, l.cfg.Cluster) && answer.Info != nil && answer.Info.Watchers != nil {
				mu.Lock()
				defer mu.Unlock()
				all[id] = answer.Info.Watchers
			}
		})
	}
	asking.Wait()
	return all
}

// question returns this replica's query about itself.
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
