package takeover

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// countTries is how many times the node counts are compared before a mismatch is an error. A
	// single comparison can fail if a write occurs while ZooKeeper prints the zxid and the node
	// count in its response to srvr, or because of a quota change.
	countTries = 3
	// countWait bounds the wait for the files and the running server to reach each other's zxid.
	countWait = 15 * time.Second
)

// verifyCount checks that the files contain as many nodes as the running ZooKeeper reports. This
// needs no permission and covers every path, whereas ZooKeeper's digest is optional and omits
// /zookeeper. The counts may differ only by the number of nodes created or deleted during the
// check. The poll argument must call s.poll.
func (s *source) verifyCount(ctx context.Context, srvr func() (string, error), poll func() error) error {
	for try := 1; ; try++ {
		s.churn = 0
		served, err := s.servedCount(ctx, srvr, poll)
		switch read := s.NodeCount(); {
		case err != nil:
			return err
		case max(served-read, read-served) <= s.churn:
			return nil
		case try == countTries:
			return fmt.Errorf("ZooKeeper serves %d nodes, but its files contain %d", served, read)
		}
	}
}

// servedCount returns the node count that ZooKeeper reports. It polls the files until they have
// caught up, so that the count belongs to a zxid between s.Zxid() before and after the call.
func (s *source) servedCount(ctx context.Context, srvr func() (string, error), poll func() error) (count int, _ error) {
	first, deadline := s.Zxid(), time.Now().Add(countWait)
	var served uint64
	for asked := false; ; asked = true {
		if !asked || znode.Zxid(served) < first {
			response, err := srvr()
			if err != nil {
				return 0, err
			}
			if served, err = strconv.ParseUint(field(response, "Zxid:"), 0, 64); err == nil {
				count, err = strconv.Atoi(field(response, "Node count:"))
			}
			if err != nil {
				return 0, unavailable{fmt.Errorf("ZooKeeper reports no node count: %.80q", response)}
			}
		}
		if err := poll(); err != nil {
			return 0, err
		}
		// Accept the count once the files have reached the zxid that ZooKeeper reported. Also
		// accept a zxid whose low 32 bits are 0: it marks the start of an epoch and belongs to no
		// transaction, so the files would never reach it.
		if zxid := znode.Zxid(served); first <= zxid && (zxid <= s.Zxid() || uint32(zxid) == 0) {
			return count, nil
		}
		if time.Now().After(deadline) {
			return 0, unavailable{fmt.Errorf("the files end at %v, but ZooKeeper is at %#x; check dataDir and dataLogDir", s.Zxid(), served)}
		}
		if err := sleep.For(ctx, urgentEvery); err != nil {
			return 0, err
		}
	}
}
