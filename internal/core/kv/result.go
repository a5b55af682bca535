package kv

import (
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/znode"
)

// Result is the outcome of an [Op].
type Result struct {
	Revision  znode.Zxid // header revision after the operation
	Nodes     []*znode.Node
	Count     int64 // keys in the span, regardless of the query
	More      bool  // the query's limit has cut Nodes short
	TTL       int64 // seconds, as granted
	Remaining int64 // time left on the lease, in whole seconds
	Succeeded bool
	Results   []Result
}

// Finish filters, sorts and truncates the ranges in r, the result of op, and estimates the memory
// of the response. It needs no lock.
func (r *Result) Finish(op *Op) (bytes int) {
	for i := range r.Results {
		bytes += r.Results[i].Finish(&op.branch(r.Succeeded)[i])
	}
	if op.Kind == Range {
		r.selectKeys(&op.Query)
	} else if op.Brief {
		r.Nodes = nil
	}
	for _, n := range r.Nodes {
		bytes += nodeBytes(n)
		if op.Brief {
			bytes -= len(n.Data())
		}
	}
	return bytes
}

func (r *Result) selectKeys(q *Query) {
	if !q.inKeyOrder() {
		r.Nodes = slices.DeleteFunc(r.Nodes, func(n *znode.Node) bool {
			return outside(FieldCreate.Of(n), q.MinCreate, q.MaxCreate) || outside(FieldMod.Of(n), q.MinMod, q.MaxMod)
		})
		slices.SortStableFunc(r.Nodes, func(a, b *znode.Node) int {
			if q.Descend {
				a, b = b, a
			}
			return q.Sort.compare(a, b)
		})
	}
	r.More = q.Limit > 0 && int64(len(r.Nodes)) > q.Limit
	if r.More {
		r.Nodes = r.Nodes[:q.Limit]
	}
}

func outside(n, least, most int64) bool { return n < least || most != 0 && n > most }

// inKeyOrder reports whether q has no filters and no sort order, so that its result is simply the
// first keys of the span.
func (q *Query) inKeyOrder() bool { return *q == Query{Limit: q.Limit, CountOnly: q.CountOnly} }

// needed returns how many keys a scan must collect for q.
func (q *Query) needed() int {
	switch {
	case q.CountOnly:
		return 0
	case q.Limit > 0 && q.Limit < math.MaxInt32 && q.inKeyOrder():
		return int(q.Limit) + 1
	}
	return math.MaxInt
}

// nodeBytes estimates the memory of n, which may be nil, in a response.
func nodeBytes(n *znode.Node) int {
	const overhead = 160
	if n == nil {
		return 0
	}
	return overhead + 2*len(n.Path()) + len(n.Data())
}
