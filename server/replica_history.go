package server

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
)

// The state in a Raft snapshot is followed by the change history, so that
// a server that loads the snapshot can still resume watches. The history is a sequence of blocks,
// each prefixed with its length as a big-endian uint32. The Raft log checksums the blocks. Backups
// contain no history.
const (
	historyBlockBytes     = 256 << 10
	historyLongBlockBytes = 2 << 20 // block size after a long wait for the state lock
	// historyBlockBytesMax allows for a block that starts with the list of all breaks in the
	// history and ends with a large change.
	historyBlockBytesMax = 16 << 20
)

// logGrowthBytes is the disk space allowed for log growth between one snapshot and the next.
const logGrowthBytes = 128 << 20

// savedHistoryExtraBytes is how far the history in a snapshot may exceed the size of the tree. The
// history is limited because a follower that needs a snapshot must receive the history as well as
// the tree, and writes may be waiting for that follower. The value is enough for the 20,000 small
// entries between two snapshots. It is scaled up if the history's size limit is larger than the
// default.
const savedHistoryExtraBytes = 8 << 20

// savedHistoryLimit returns a size limit in bytes for the history in a snapshot. It applies
// separately to the recent changes and to the archived changes to etcd keys. The caller holds the
// state lock.
func (r *replica) savedHistoryLimit() int64 {
	scale := max(1, r.st.history.MaxBytes()/watch.RingBytes)
	return r.treeBytes() + scale*savedHistoryExtraBytes
}

// savedHistoryBytes estimates the size of the history in a snapshot, including the changes to etcd
// keys. The caller holds the state lock.
func (r *replica) savedHistoryBytes() int64 {
	limit, archived := r.savedHistoryLimit(), r.st.history.ArchivedBytes()
	return min(r.st.history.Bytes()-archived, limit) + min(archived, limit)
}

// savesHistory reports whether a snapshot would include the history. The history must not fill a
// disk that was sized for the tree alone, so it is included only if two such snapshots fit. The
// caller holds the state lock.
func (r *replica) savesHistory() bool {
	needed := 2*(r.treeBytes()+r.savedHistoryBytes()) + logGrowthBytes
	return r.spareDisk() >= uint64(needed)
}

// fitHistory trims the history to its size limit. The history may exceed that limit temporarily, so
// that watchers can read a large transaction. Apply also trims the history, but a cluster without
// sessions or leases may apply nothing for hours.
func (r *replica) fitHistory() {
	var oversized bool
	r.read(func(st *store) { oversized = st.history.Bytes() > st.history.MaxBytes() })
	if oversized {
		r.update(func() { r.st.history.Fit(int64(r.now())) })
	}
}

// saveHistory returns the history for a snapshot, or nil. The caller holds the state lock.
func (r *replica) saveHistory() *watch.Saver {
	if r.st.Level() < state.LevelFloor { // a lower level may have another format, or none
		return nil
	}
	saver := r.st.history.Save(r.st.Zxid(), int64(r.now()))
	saver.Limit(r.savedHistoryLimit())
	if !r.savesHistory() {
		saver.Limit(0)
	}
	saver.IncludeHeads()
	saver.IncludeKeys()
	return saver
}

func (s *snapshot) writeHistory(w io.Writer, stop <-chan struct{}) error {
	block := make([]byte, 4)
	for more := s.history != nil; more; {
		if isClosed(stop) {
			return state.ErrStopped
		}
		s.Lock()
		block, more = s.appendHistoryBlock(block[:4])
		s.Unlock()
		binary.BigEndian.PutUint32(block, uint32(len(block)-4))
		if _, err := w.Write(block); err != nil {
			return err
		}
	}
	return nil
}

// appendHistoryBlock appends the next block to b, and reports whether more follow. The caller has
// locked s.
func (s *snapshot) appendHistoryBlock(b []byte) (_ []byte, more bool) {
	for {
		b, more = s.history.Append(b, len(b)+historyBlockBytes)
		if !more || len(b) >= historyLongBlockBytes || !s.MayHold() {
			return b, more
		}
	}
}

// readHistory reads the history that may follow st in a snapshot.
func (r *replica) readHistory(from io.Reader, st *state.State) (*watch.Loader, error) {
	var history *watch.Loader
	r.read(func(current *store) {
		history = watch.NewLoader(st.Tree(), st.Zxid(), current.history.MaxBytes(), int64(r.now()))
		if current.history.RetainsKeys() {
			history.IncludeKeys()
		}
	})
	var block []byte
	for more := st.MayHaveHistory(); more; {
		var size uint32
		err := binary.Read(from, binary.BigEndian, &size)
		if err == io.EOF && block == nil {
			break
		}
		if err == nil && size > historyBlockBytesMax {
			err = fmt.Errorf("a block of %d bytes", size)
		}
		if err == nil {
			block = slices.Grow(block[:0], int(size))[:size]
			_, err = io.ReadFull(from, block)
		}
		if err == nil {
			more, err = history.Add(block)
		}
		if err != nil {
			return nil, fmt.Errorf("reading the history of changes: %w", err)
		}
	}
	return history, nil
}
