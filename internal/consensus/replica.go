package consensus

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// replica adapts a Machine to Dragonboat.
type replica struct {
	log *Log
	// Owned by Dragonboat's apply goroutine.
	entries []Entry
	mine    []uint64          // sequence numbers of this process's submissions in entries
	starts  map[uint64]uint64 // latest boot of each peer that has submitted an entry
}

func (l *Log) newReplica(uint64, uint64) statemachine.IConcurrentStateMachine {
	return &replica{log: l, starts: map[uint64]uint64{}}
}

// Update implements IConcurrentStateMachine. An error terminates the process, so Update fails only
// if the local disk does.
func (r *replica) Update(committed []statemachine.Entry) ([]statemachine.Entry, error) {
	// Yield, so that a leader sends the new commit index to its followers before it applies the
	// entries itself. The followers would otherwise wait even longer for it.
	runtime.Gosched()
	l := r.log
	var bytes uint64
	var started bool
	for _, e := range committed {
		bytes += uint64(len(e.Cmd))
		for from, cmd := range commands(e.Cmd) {
			switch {
			case from.replica != l.cfg.ReplicaID && from.boot > r.starts[from.replica]:
				r.starts[from.replica], started = from.boot, true
			case from.replica == l.cfg.ReplicaID && from.boot == l.boot:
				r.mine = append(r.mine, from.seq)
			}
			r.entries = append(r.entries, Entry{Index: e.Index, Cmd: cmd})
		}
	}
	if n := len(committed); n > 0 {
		if err := l.durable.Await(committed[n-1].Index); err != nil {
			return nil, err
		}
		l.reads.Publish(committed[n-1].Index) // must precede Apply, which makes the entries visible
	}
	began := time.Now()
	l.machine.Apply(r.entries)
	work := time.Since(began)
	if l.cfg.ReplayTime != nil {
		work = l.cfg.ReplayTime()
	}
	if l.cfg.NeedsReplay != nil && l.cfg.NeedsReplay() {
		work = 0
	}
	if started {
		l.history.save(false)
	}
	if n := len(committed); n > 0 {
		l.raiseApplied(committed[n-1].Index)
		l.snapshots.apply(committed[n-1].Index, bytes, work)
	}
	for _, seq := range r.mine {
		l.submitter.submissions.applied(seq)
	}
	clear(r.entries)
	r.entries, r.mine = r.entries[:0], r.mine[:0]
	return committed, nil
}

// Lookup is not used: reads do not pass through Dragonboat.
func (r *replica) Lookup(any) (any, error) { return nil, errors.ErrUnsupported }

// PrepareSnapshot implements IConcurrentStateMachine.
func (r *replica) PrepareSnapshot() (any, error) {
	r.log.snapshots.capture()
	return r.log.machine.Snapshot()
}

// SaveSnapshot implements IConcurrentStateMachine. Dragonboat panics on any error other than
// ErrSnapshotStopped and ErrSnapshotAborted.
func (r *replica) SaveSnapshot(captured any, w io.Writer, _ statemachine.ISnapshotFileCollection, stop <-chan struct{}) error {
	snapshot := captured.(Snapshot)
	defer snapshot.Close()
	writer := &r.log.snapshotWriter
	paced := &pacedWriter{Writer: w, stop: stop, ratio: writer.pauseRatio, activity: writer.activity, task: writer.task(), worked: time.Now()}
	if s, ok := snapshot.(interface{ LockWait() time.Duration }); ok {
		paced.lockWait = s.LockWait
	}
	err := snapshot.WriteTo(paced, stop)
	if err == nil {
		r.log.snapshots.measure(paced.total)
		return nil
	}
	select {
	case <-stop:
		return statemachine.ErrSnapshotStopped
	default:
	}
	// Continue without this snapshot. The next may succeed, for example once disk space is freed.
	r.log.snapshots.fail(err)
	return statemachine.ErrSnapshotAborted
}

// RecoverFromSnapshot implements IConcurrentStateMachine. A failure is fatal.
func (r *replica) RecoverFromSnapshot(reader io.Reader, _ []statemachine.SnapshotFile, stop <-chan struct{}) error {
	began := time.Now()
	err := r.recover(reader)
	if err == nil {
		r.log.snapshots.measure(time.Since(began))
		r.log.losses.note()
		return nil
	}
	select {
	case <-stop:
		return statemachine.ErrSnapshotStopped
	default:
	}
	path := "in " + r.log.cfg.raftDir()
	if found, surveyErr := disk.Survey(r.log.cfg.raftDir()); surveyErr == nil && found.Snapshot != "" {
		path = found.Snapshot
	}
	err = r.log.cfg.damagedSnapshot(path, err)
	r.log.cfg.Fatal(err)
	return err
}

// recover converts Dragonboat's panic on a checksum mismatch to an error.
func (r *replica) recover(reader io.Reader) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	return r.log.machine.Recover(reader)
}

// Close implements IConcurrentStateMachine. The machine belongs to the caller of Open.
func (r *replica) Close() error { return nil }
