package simulation

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/internal/test/history"
	"github.com/coxswain-io/coxswain/server/consensus"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// truth is a replica that applies each command just before the first server does. It therefore
// knows at every moment what the service has decided.
type truth struct {
	// expires is called for each session that ends without being closed.
	expires func(id session.ID, zxid znode.Zxid)
	broken  func(error)
	deleted func(path string) // may be nil

	st      *state.State
	changes []history.Change
	fates   fates
	expired int // calls of expires
}

func newTruth() *truth { return &truth{st: state.New(), fates: newFates()} }

func (t *truth) apply(cmd []byte) {
	_, commands := t.st.Begin(bytes.Clone(cmd))
	for range commands {
		effects := t.st.Step()
		asked := false // somebody has killed the session, or it has closed itself
		for i := range effects {
			asked = asked || effects[i].Kind == state.Replied
		}
		t.fates.note(t.st.Sessions(), effects)
		for i := range effects {
			switch e := &effects[i]; e.Kind {
			case state.Changed:
				for _, c := range e.Changes {
					t.changes = append(t.changes, history.Change{Zxid: e.Zxid, Type: client.EventType(c.Type), Path: c.Path})
					if c.New == nil && t.deleted != nil {
						t.deleted(c.Path)
					}
				}
			case state.Ended:
				if e.Code == wire.CodeSessionExpired && !asked {
					t.expired++
					t.expires(e.Session, e.Zxid)
				}
			case state.Diverged:
				t.broken(fmt.Errorf("P9: %s", e.Detail))
			}
		}
	}
}

// left returns what still is in the tables: sessions and etcd leases, and nodes that belong to one.
func (t *truth) left() (sessions int, ephemerals []string) {
	tree := t.st.Tree()
	below := []string{"/"}
	for len(below) > 0 {
		path := below[0]
		below = below[1:]
		if n := tree.Get(path); n != nil && n.Kind() == znode.Ephemeral {
			ephemerals = append(ephemerals, path)
		}
		tree.Children(path, "", func(name string, _ *znode.Node) bool {
			below = append(below, nodepath.Join(path, name))
			return true
		})
	}
	leases, _ := tree.Descendants(etcdSpace.Leases())
	return t.st.Sessions().Len() + int(leases), ephemerals
}

// replay applies all entries to an empty state, and those behind the first cut of them to a state that was written and read as
// a snapshot there. It returns the digests of both.
func replay(entries []consensus.Entry, cut int) (whole, restored uint64, err error) {
	apply := func(st *state.State, part []consensus.Entry) {
		for _, e := range part {
			_, commands := st.Begin(bytes.Clone(e.Cmd))
			for range commands {
				st.Step()
			}
		}
	}
	st := state.New()
	apply(st, entries[:cut])
	var written bytes.Buffer
	point := st.Snapshot()
	err = point.WriteTo(&written, new(sync.Mutex), nil)
	point.Close()
	if err != nil {
		return 0, 0, err
	}
	apply(st, entries[cut:])
	second, err := state.Restore(&written)
	if err != nil {
		return 0, 0, err
	}
	apply(second, entries[cut:])
	return st.Digest(), second.Digest(), nil
}
