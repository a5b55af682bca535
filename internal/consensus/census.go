package consensus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// A Census is the result of querying the other voters of a stopped replica's cluster.
type Census struct {
	Running  []uint64 // voters that responded and have data
	Silent   []uint64 // voters that accepted a connection but did not respond; they may be running
	Observed []string // one line of text about each voter

	needed int // how many other voters form a majority with the stopped replica
}

// Majority reports whether the running voters and the stopped replica are a majority.
func (c Census) Majority() bool { return len(c.Running) >= c.needed }

// PossibleMajority is like Majority, but also counts the silent voters.
func (c Census) PossibleMajority() bool { return len(c.Running)+len(c.Silent) >= c.needed }

// Voters returns the latest known Raft addresses of the cluster's voters.
func (s *Survivor) Voters() map[uint64]string { return maps.Clone(s.voters) }

// Census queries the other voters. Those that require TLS count as silent unless files holds usable
// credentials.
func (s *Survivor) Census(ctx context.Context, files TLSFiles) Census {
	others := s.Voters()
	delete(others, s.Replica)
	ownVote := len(s.voters) - len(others)
	c := Census{needed: max(1, len(s.voters)/2+1-ownVote)}
	var credentials *tlsfiles.Credentials
	if files != (TLSFiles{}) {
		var err error
		if credentials, err = tlsfiles.Load(files, "raft port", s.cfg.Log); err != nil {
			c.Observed = append(c.Observed, fmt.Sprintf("This server's Raft certificate cannot be used: %v.", err))
		}
	}
	ids := slices.Sorted(maps.Keys(others))
	answers, errs := make([]peerquery.Answer, len(ids)), make([]error, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() { answers[i], errs[i] = transport.AskOnce(ctx, others[id], s.cfg.Cluster, credentials) })
	}
	asking.Wait()
	for i, id := range ids {
		var observed string
		switch a, err := answers[i], errs[i]; {
		case errors.As(err, new(transport.ResponseError)):
			c.Silent = append(c.Silent, id)
			observed = "the port is open, but the query failed (" + reachError(err) + ")"
		case err != nil:
			observed = "no connection (" + reachError(err) + ")"
		case a.Replica != id || a.Cluster != s.cfg.Cluster:
			observed = fmt.Sprintf("found server %d of cluster %q instead", a.Replica, a.Cluster)
		case a.FirstStart:
			observed = "waiting at its first start, without this cluster's log"
		default:
			c.Running = append(c.Running, id)
			observed = "running"
		}
		c.Observed = append(c.Observed, fmt.Sprintf("Server %d at %s: %s.", id, others[id], observed))
	}
	return c
}
