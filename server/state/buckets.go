package state

import (
	"github.com/coxswain-io/coxswain/internal/tokenbucket"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// trackRefills keeps the cluster clock running until the buckets in s.results are full. Otherwise a
// bucket would not refill between the runs of a cron job that is the cluster's only client.
func (s *State) trackRefills() {
	for i := range s.results {
		if s.results[i].Kind == znode.OpReserve {
			b, _ := tokenbucket.Parse(s.results[i].Data)
			s.refillsUntil = max(s.refillsUntil, session.Clock(b.FullMS()))
		}
	}
}

// yieldToOlderClient runs [tokenbucket.Yield] if req is an older client's write to a bucket that the
// cluster refills. That is a transaction of its own, under the client's permissions, and makes the
// comparison in req fail.
func (s *State) yieldToOlderClient(id session.ID, req *wire.Request, limit resultLimit) *znode.Error {
	if s.level < levelRefills || !s.isOlderBucketWrite(req) {
		return nil
	}
	last := len(req.Ops) - 1
	failed := s.operate(id, []znode.Op{{Kind: znode.OpReserve, Path: req.Ops[last].Path, Data: tokenbucket.Yield()}}, limit)
	if failed != nil {
		failed.Index = len(req.If) + last
	}
	s.changes = nil // they belong to the effect of that transaction
	return failed
}

// isOlderBucketWrite reports whether req has the form that released rate limiters use: a
// transaction that compares a bucket's mzxid, and ends by storing it without the cluster's fields.
func (s *State) isOlderBucketWrite(req *wire.Request) bool {
	if req.Kind.Single() || len(req.Ops) == 0 || req.Idempotency.Key != "" {
		return false
	}
	set := &req.Ops[len(req.Ops)-1]
	check := set
	if len(req.If) > 0 {
		check = &req.If[0]
	}
	if _, compares := check.Guard.Mzxid(); !compares || set.Kind != znode.OpSet || check.Path != set.Path {
		return false
	}
	if proposed, valid := tokenbucket.Parse(set.Data); !valid || proposed.Cluster != 0 {
		return false
	}
	n := s.tree.Get(set.Path)
	if n == nil {
		return false
	}
	stored, _ := tokenbucket.Parse(n.Data())
	return stored.Cluster != 0
}
