package simulation

import (
	"slices"
	"sort"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/znode"
)

// A headerSpan is a header revision, and the first of the cluster's revisions at which it holds.
type headerSpan struct{ header, from int64 }

func (e *etcdChecker) currentHeader() int64 {
	v := e.truth.st.Keyspace(keyspace.Root(""), nil)
	return int64(v.Header())
}

// followHeader records the header after a step, and checks E5.
func (e *etcdChecker) followHeader(step *step) {
	last, header := e.headers[len(e.headers)-1].header, e.currentHeader()
	changed := slices.ContainsFunc(step.changes, func(c znode.Change) bool { return nodepath.Parent(c.Path) == etcdSpace.Keys })
	if header < last || changed && header != e.revision() || !changed && header != last && e.headerIsExact && !resetsHeader(step) {
		e.fail("E5: the header goes from revision %d to %d at revision %d (keys changed: %t)", last, header, e.revision(), changed)
	}
	if header != last {
		e.headers = append(e.headers, headerSpan{header, e.revision()})
	}
	e.headerIsExact = (changed || e.headerIsExact) && !resetsHeader(step)
}

func resetsHeader(step *step) bool {
	return slices.ContainsFunc(step.effects, func(e state.Effect) bool {
		return slices.Contains([]state.EffectKind{state.Imported, state.Refounded, state.Demoted, state.Promoted, state.Raised}, e.Kind)
	})
}

// headerAt returns the header at one of the cluster's revisions.
func (e *etcdChecker) headerAt(revision int64) int64 {
	i := sort.Search(len(e.headers), func(i int) bool { return e.headers[i].from > revision })
	if i == 0 {
		return min(revision, e.headers[0].header)
	}
	return e.headers[i-1].header
}

// revisionsWith returns a revision for each state since from in which a response may have had that
// header. They differ in their leases and compactions.
func (e *etcdChecker) revisionsWith(header, from int64) []int64 {
	revisions := []int64{max(header, from)}
	for _, s := range e.states[e.position(revisions[0])+1:] {
		if e.headerAt(s.Revision) != header {
			break
		}
		revisions = append(revisions, s.Revision)
	}
	return revisions
}
