package simulation

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/znode"
)

// truth is a replica that applies each command just before the first server does. It therefore
// knows at every moment what the service has decided. It runs the service's own state machine, so
// independent models observe each of its steps.
type truth struct {
	broken    func(error)
	observers []func(*step)

	st        *state.State
	digests   []uint64 // after each entry
	changes   []history.Change
	changedAt []time.Time // of each of changes
	fates     fates
}

// A step is what one command has done. It is valid while the observers run.
type step struct {
	effects   []state.Effect
	changes   []znode.Change
	requested bool // by a client, unlike an expiry
}

func newTruth(st *state.State, broken func(error)) *truth {
	return &truth{st: st, broken: broken, fates: newFates()}
}

// observe calls f after each command, until stop is called.
func (t *truth) observe(f func(*step)) (stop func()) {
	i := len(t.observers)
	t.observers = append(t.observers, f)
	return func() { t.observers[i] = func(*step) {} }
}

func (t *truth) apply(cmd []byte) {
	before := t.st.Digest()
	header, commands := t.st.Begin(bytes.Clone(cmd))
	for range commands {
		s := &step{effects: t.st.Step()}
		t.fates.note(t.st.Sessions(), s.effects)
		for i := range s.effects {
			switch e := &s.effects[i]; e.Kind {
			case state.Changed:
				s.changes = append(s.changes, e.Changes...)
				for _, c := range e.Changes {
					t.changes = append(t.changes, history.Change{Zxid: e.Zxid, Type: client.EventType(c.Type), Path: c.Path})
					t.changedAt = append(t.changedAt, time.Now())
				}
			case state.Replied, state.RepliedEtcd:
				s.requested = true
			case state.Diverged:
				t.broken(fmt.Errorf("P9: %s", e.Detail))
			}
		}
		for _, observe := range t.observers {
			observe(s)
		}
	}
	t.digests = append(t.digests, t.st.Digest())
	if header.Server == formerServer && t.st.Digest() != before {
		t.broken(errors.New("S1: a command of a session's former server has taken effect"))
	}
}

// after returns the index of the first change after a transaction.
func (t *truth) after(zxid znode.Zxid) int {
	return sort.Search(len(t.changes), func(i int) bool { return t.changes[i].Zxid > zxid })
}

// walk yields the nodes at and below root, parents first.
func walk(tree *znode.Tree, root string) iter.Seq[*znode.Node] {
	return func(yield func(*znode.Node) bool) {
		for paths := []string{root}; len(paths) > 0; paths = paths[1:] {
			n := tree.Get(paths[0])
			if n == nil || !yield(n) {
				return
			}
			tree.Children(n.Path(), "", func(name string, _ *znode.Node) bool {
				paths = append(paths, nodepath.Join(n.Path(), name))
				return true
			})
		}
	}
}

// left returns what must disappear without clients: the number of sessions and of TTL nodes that
// are about to expire, and the nodes that belong to a session or an etcd lease.
func (t *truth) left() (expiring int, ephemerals []string) {
	for n := range walk(t.st.Tree(), "/") {
		switch r := n.Record(); {
		case r.Kind == znode.Ephemeral:
			ephemerals = append(ephemerals, r.Path)
		case strings.Contains(r.Path, "/"+znode.JobKeysName+"/") && t.st.KeepsKey(n): // its job still waits
		case r.Kind == znode.TTL && r.NumChildren == 0 && time.Duration(r.TTLMS)*time.Millisecond <= shortTTLMax:
			expiring++
		}
	}
	slices.Sort(ephemerals)
	return t.st.Sessions().Len() + expiring, ephemerals
}
