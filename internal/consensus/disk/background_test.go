package disk

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// logImage is the content of a log. Entries are identified by their keys.
type logImage struct {
	state raftpb.State
	keys  []uint64
}

func (m *logImage) save(u raftpb.Update) {
	if !raftpb.IsEmptyState(u.State) {
		m.state = u.State
	}
	if len(u.EntriesToSave) > 0 {
		m.keys = slices.Clone(m.keys[:firstIndex(&u)-1])
	}
	for _, e := range u.EntriesToSave {
		m.keys = append(m.keys, e.Key)
	}
}

// delayedStore takes 5 ms of synctest's time for each save.
type delayedStore struct {
	raftio.ILogDB
	err error

	mu    sync.Mutex
	image logImage
}

func (s *delayedStore) SaveRaftState(updates []raftpb.Update, _ uint64) error {
	time.Sleep(5 * time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.image.save(updates[0])
	return s.err
}

func (s *delayedStore) SaveSnapshots([]raftpb.Update) error { return nil }

func (s *delayedStore) durable() logImage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.image
}

func TestBackgroundSaveModel(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			rng, store := rand.New(rand.NewPCG(seed, 0)), new(delayedStore)
			l, want, deferred := newBackgroundLogDB(store), logImage{state: raftpb.State{Term: 1}}, 0
			defer l.flush()
			var entryTerm uint64
			for step := range uint64(200) {
				u := raftpb.Update{State: want.state, EntriesToSave: []raftpb.Entry{{Index: uint64(len(want.keys)) + 1, Key: step}}}
				u.Commit++
				const synchronous = 8 // kinds of step
				kind, e := rng.IntN(40), &u.EntriesToSave[0]
				l.enabled.Store(kind != 0)
				switch kind {
				case 1:
					u.Term++
				case 2:
					u.Vote++
				case 3:
					e.Index = max(1, e.Index-1)
				case 4:
					e.Type = raftpb.ConfigChangeEntry
				case 5:
					u.Snapshot.Index = e.Index
				case 7:
					entryTerm++
				case 8, 9, 10:
					u.EntriesToSave = nil
				case 11, 12, 13:
					u.State = raftpb.State{}
				}
				e.Term = entryTerm
				want.save(u)
				err := l.SaveRaftState([]raftpb.Update{u}, 1)
				if kind == 6 {
					err = errors.Join(err, l.SaveSnapshots(nil))
				}
				if got := store.durable(); err != nil || got.state != want.state || !slices.Equal(got.keys, want.keys) {
					if deferred++; kind < synchronous || err != nil {
						t.Fatalf("seed %d, step %d: an update of kind %d is not durable: %v", seed, step, kind, err)
					}
				}
				index := max(0, len(want.keys)-rng.IntN(8))
				err = l.await(uint64(index))
				if got := store.durable().keys; err != nil || len(got) < index || !slices.Equal(got[:index], want.keys[:index]) {
					t.Fatalf("seed %d, step %d: entry %d is not durable: %v", seed, step, index, err)
				}
				time.Sleep(time.Duration(rng.IntN(3000)) * time.Microsecond)
			}
			if deferred == 0 {
				t.Errorf("seed %d: nothing was saved in the background", seed)
			}
		})
	}
}

func TestBackgroundSaveFailureIsPermanent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(delayedStore)
		l, failure := newBackgroundLogDB(store), errors.New("sync failed")
		l.enabled.Store(true)
		for i, result := range []error{nil, failure} {
			store.err = result
			if err := l.SaveRaftState([]raftpb.Update{{EntriesToSave: []raftpb.Entry{{Index: uint64(i + 1)}}}}, 1); err != nil {
				t.Fatal(err)
			}
		}
		awaited := l.await(2)
		store.err = nil
		if next := l.SaveRaftState(nil, 1); awaited != failure || next != failure {
			t.Errorf("await = %v, next step = %v; want the failure", awaited, next)
		}
	})
}
