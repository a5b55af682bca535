package consensus

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// peerHistory persists the other members' boot numbers and promises (see [peerquery.Past]), so that
// this replica can respond to their rollback checks before it has replayed its log.
type peerHistory struct {
	*env
	machine   Machine
	dir       *dataDir
	transport *transport.Transport
	book      *addressbook.Book

	// saved is the history as it is on disk. It is replaced, never modified.
	saved atomic.Pointer[map[uint64]peerquery.Past]

	mu     sync.Mutex // held while saving
	at     time.Time  // time of the last save
	failed bool       // the last save failed, and that was logged
}

// onDisk returns the saved history, which must not be modified.
func (h *peerHistory) onDisk() map[uint64]peerquery.Past {
	if saved := h.saved.Load(); saved != nil {
		return *saved
	}
	return nil
}

func (h *peerHistory) of(replica uint64) peerquery.Past {
	past := h.onDisk()[replica]
	past.Start = max(past.Start, h.machine.NewestBoot(replica))
	past.Promise.Add(h.transport.Promised(replica))
	return past
}

// save persists the history if it has changed. Boot numbers, terms and votes change rarely, so any
// change is saved. Indexes change with every write, so a change to them alone is saved only every
// pastsSaveEvery, or if last is set at shutdown.
func (h *peerHistory) save(last bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	last = last || time.Since(h.at) > pastsSaveEvery
	before, after, changed := h.onDisk(), map[uint64]peerquery.Past{}, false
	for id := range h.book.Entries() {
		if id == h.cfg.ReplicaID {
			continue
		}
		now, was := h.of(id), before[id]
		after[id] = now
		if !last {
			now.Promise.Index, now.Promise.Committed = was.Promise.Index, was.Promise.Committed
		}
		changed = changed || now != was
	}
	if !changed {
		return
	}
	write := func() error { return h.dir.writePasts(after) }
	if err := h.cfg.task("saving the peer history").Run(duty.StallLimit, write); err != nil {
		if !h.failed {
			h.cfg.Log.Warn().Err(err).Msg("failed to save peer history; after a restart this server may not detect peers with rolled-back data")
		}
		h.failed = true
		return
	}
	h.saved.Store(&after)
	h.at, h.failed = time.Now(), false
}
