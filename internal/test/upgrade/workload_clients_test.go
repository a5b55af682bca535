//go:build linux

package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestWorkloadContendersAreListedWhileThreadsShareLock(t *testing.T) {
	wantServed(t, deployment{}, (*site).listContenders)
}

func TestWorkloadEtcdReadsContinueBesideCutOffServer(t *testing.T) {
	wantServed(t, deployment{Failover: true, PeerRTT: time.Millisecond}, (*site).pollBesideCutOffServer)
}

// listContenders makes the request of the Python and TypeScript clients' contenders, while two
// threads of one session hold and await the lock.
func (s *site) listContenders() error {
	const lock, attemptTimeout = "/locks/shared", 3 * time.Second
	c := s.dial(0, client.Config{})
	if _, err := recipes.NewLock(c, lock).Acquire(s.ctx); err != nil {
		return err
	}
	go recipes.NewLock(c, lock).Acquire(s.ctx)
	testkit.Until(s.ctx, s.t, "the second thread waits", func() bool {
		names, _, _ := c.Children(s.ctx, lock)
		return len(names) == 2
	})
	response, err := (&http.Client{Timeout: attemptTimeout}).Get("http://" + s.addrs["http"][0] + "/v1/explain" + lock)
	if err != nil {
		return missedDeadline{err}
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

// pollBesideCutOffServer repeats one etcd read at about the pace of the client's retries.
func (s *site) pollBesideCutOffServer() error {
	const reads, pause = 1000, 12 * time.Millisecond
	c := s.dialEtcd(s.addrs["etcd"]...)
	s.peerLinks[follower].bytesPerSecond.Store(1)
	time.Sleep(35 * time.Second) // by then the server fails requests at once
	ctx, cancel := context.WithTimeout(s.ctx, 40*time.Second)
	defer cancel()
	for i := range reads {
		if _, err := c.Get(ctx, "key"); err != nil {
			return missedDeadline{fmt.Errorf("read %d of %d: %v", i+1, reads, err)}
		}
		time.Sleep(pause)
	}
	return nil
}
