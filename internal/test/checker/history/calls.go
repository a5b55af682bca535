package history

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/anishathalye/porcupine"

	"github.com/coxswain-io/coxswain/client"
)

// call is one operation as the search takes it.
type call struct {
	op    *Operation
	index int  // in the history
	rank  int  // its place among the operations that have a zxid; -1 if it has none
	first int  // the end of a session: it cannot take effect before the operation of this rank, as the session's writes come first
	last  int  // Unknown: it cannot take effect behind the operation of this rank
	wrote bool // it is a transaction of its own
}

// wrote reports whether an operation that was carried out is a transaction: it changed something.
func wrote(in *Input, out *Output) bool {
	if out.Fate != Applied {
		return false
	}
	changes := func(ops []Input) bool {
		return slices.ContainsFunc(ops, func(op Input) bool { return op.Kind == Create || op.Kind == Set || op.Kind == Delete })
	}
	switch in.Kind {
	case Create, Set, Delete, End:
		return true
	case Multi:
		return changes(in.Ops)
	case Txn:
		if out.Held {
			return changes(in.Ops)
		}
		return changes(in.Else)
	}
	return false
}

// reads reports whether an operation only asks.
func reads(kind Kind) bool {
	switch kind {
	case Get, Exists, Children, Read, Sync:
		return true
	}
	return false
}

// recent reports whether an operation shows, or changes, the newest state there is while it runs.
func recent(in *Input) bool {
	switch in.Kind {
	case Get, Exists, Children, Read:
		return in.Level == client.Linearizable
	}
	return true
}

// owners returns the sessions that may have had ephemeral nodes.
func (h *History) owners() map[client.SessionID]bool {
	owners := map[client.SessionID]bool{}
	for i := range h.Start {
		owners[client.SessionID(h.Start[i].Stat.Owner)] = true
	}
	for i := range h.Operations {
		op := &h.Operations[i]
		for in := range inputs(&op.In) {
			if in.Kind == Create && in.Mode == client.KindEphemeral && (op.Out.Fate == Applied || op.Out.Fate == Unknown) {
				owners[op.Session] = true
			}
		}
	}
	return owners
}

// newSearch takes the operations of h of which something is known; without session reads if only recent ones are wanted.
func newSearch(h *History, onlyRecent bool) *search {
	s := &search{start: h.start()}
	owners := h.owners()
	for i := range h.Operations {
		op := &h.Operations[i]
		switch {
		case op.Out.Fate == NotApplied, op.Out.Fate == Unknown && reads(op.In.Kind), onlyRecent && !recent(&op.In):
			continue
		case op.Out.Zxid == 0 && (op.In.Kind == Sync || op.Out.Code == codeNoSpace): // it tells nothing
			continue
		case op.In.Kind == End && op.Out.Zxid == 0 && !owners[op.Session]: // it changes nothing, so it may come after everything else
			continue
		}
		c := &call{op: op, index: i, rank: -1, last: math.MaxInt, wrote: wrote(&op.In, &op.Out) || op.Out.Fate == Unknown && op.Out.Zxid != 0}
		s.calls = append(s.calls, c)
		if op.Out.Zxid != 0 {
			s.ranked = append(s.ranked, c)
		}
	}
	slices.SortStableFunc(s.ranked, inOrder)
	latest := make([]int64, len(s.ranked)) // the latest call up to each rank
	written := map[client.SessionID][]*call{}
	for i, c := range s.ranked {
		if c.rank = i; recent(&c.op.In) {
			latest[i] = c.op.Call
		}
		if !reads(c.op.In.Kind) && c.op.In.Kind != End && c.op.Out.Code != codeNoSpace { // for that a server may refuse it out of turn
			written[c.op.Session] = append(written[c.op.Session], c)
		}
		if i > 0 {
			latest[i] = max(latest[i], latest[i-1])
		}
	}
	s.calm = newCalm(s.ranked)
	for _, c := range s.calls {
		same := written[c.op.Session]
		if c.op.In.Kind == End && len(same) > 0 {
			c.first = same[len(same)-1].rank + 1
		}
		if c.op.Out.Fate != Unknown {
			continue
		}
		if c.op.Return != Never {
			c.last = sort.Search(len(latest), func(i int) bool { return latest[i] > c.op.Return })
		}
		later := func(w *call) bool { return w.op.Call > c.op.GaveUp }
		if i := slices.IndexFunc(same, later); i >= 0 && c.op.GaveUp != 0 {
			c.last = min(c.last, same[i].rank)
		}
	}
	return s
}

// inOrder is the order in which operations with a zxid took effect: a transaction comes before what shows the state behind
// it, and among these the one that was called first.
func inOrder(a, b *call) int {
	if order := cmp.Compare(a.op.Out.Zxid, b.op.Out.Zxid); order != 0 {
		return order
	}
	if a.wrote != b.wrote {
		if a.wrote {
			return -1
		}
		return 1
	}
	return cmp.Compare(a.op.Call, b.op.Call)
}

// operations returns the history as porcupine takes it. A session read may show any state that there was, so its call does
// not count; but as that state has not been there before its transaction was asked for, that call does, which saves trying.
func (s *search) operations() []porcupine.Operation {
	ops := make([]porcupine.Operation, 0, len(s.calls))
	since := make([]int64, len(s.ranked))
	newest := int64(math.MinInt64)
	for i, c := range s.ranked {
		if c.wrote {
			newest = c.op.Call
		}
		since[i] = newest
	}
	for _, c := range s.calls {
		op := porcupine.Operation{ClientId: c.op.Client, Input: c, Call: c.op.Call, Output: c, Return: c.op.Return}
		switch {
		case c.op.Out.Fate == Unknown:
			op.Return = Never // when it may be carried out at the latest is for the model to see
		case !recent(&c.op.In) && c.rank >= 0:
			op.Call = min(op.Call, since[c.rank])
		case !recent(&c.op.In):
			op.Call = math.MinInt64
		}
		ops = append(ops, op)
	}
	return ops
}
