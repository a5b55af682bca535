package consensus

import (
	"cmp"
	"errors"
	"io"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// snapshotStallLimit is how long a snapshot may make no progress. It may have to wait for a large
// entry to be applied.
const snapshotStallLimit = time.Minute

// snapshotWriter requests snapshots from Dragonboat.
type snapshotWriter struct {
	*env
	snapshots *snapshotSchedule
	damage    *damage
	transport *transport.Transport
}

func (w *snapshotWriter) task() *duty.Duty { return w.cfg.task("writing a snapshot") }

// run writes one snapshot at a time, when it is due, would replace damaged data, or would free
// space on a nearly full disk.
func (w *snapshotWriter) run() {
	ticker := time.NewTicker(snapshotCheckEvery)
	defer ticker.Stop()
	var retry backoff
	reported := false // whether the lack of disk space has been logged
	for {
		select {
		case <-w.closing:
			return
		case <-w.snapshots.wake:
		case <-ticker.C:
		}
		due, low := w.damage.unrepaired.Load() || w.snapshots.due(), w.cfg.DiskLow()
		if !due && !low {
			w.task().Finish(nil)
			retry = backoff{}
			continue
		}
		cost := w.snapshots.cost(w.cfg.StateBytes())
		if !due && w.cfg.replaceableBytes() < cost+max(cost/4, snapshotGainMin) || !retry.due(cost) {
			continue
		}
		if free, err := disk.Free(w.cfg.DataDir); err == nil && !disk.LeavesSpace(cost, cost, free) {
			if !reported {
				w.cfg.Log.Error().Uint64("snapshot_bytes", cost).Uint64("free_bytes", free).
					Msg("no disk space for a snapshot, so the log keeps growing; delete nodes or free disk space")
			}
			reported = true
			w.task().Finish(errors.New("not enough disk space"))
			continue
		}
		reported = false
		var current bool
		_ = w.task().Run(snapshotStallLimit+duty.SyncTime(cost), func() (err error) { // the task reports any error
			current, err = w.write(low)
			return err
		})
		if current && !low {
			retry = backoff{}
		} else {
			retry.later(cost)
		}
	}
}

// pauseRatio returns how long the snapshot writer should pause per unit of working time. The ratio
// falls as the log grows, because until the snapshot is complete, a restart must replay everything
// since the previous one. It is 0 while disk space or memory is low, and before the log is ready to
// serve clients.
func (w *snapshotWriter) pauseRatio() float64 {
	if !w.ready.Load() || w.cfg.DiskLow() || w.cfg.MemoryTight() {
		return 0
	}
	return snapshotPauses * (1 - w.snapshots.urgency())
}

// activity returns a counter that grows with every write and linearizable read.
func (w *snapshotWriter) activity() uint64 { return w.applied.Load() + w.stats.barrierWaiters.Get() }

// backoff delays the next snapshot after one that failed, or that may have freed no disk space.
type backoff struct {
	at    time.Time
	pause time.Duration
	cost  uint64
}

// due reports whether to try again: the delay is over, or the snapshot would be less than half as
// large.
func (b *backoff) due(cost uint64) bool { return !time.Now().Before(b.at) || cost < b.cost/2 }

func (b *backoff) later(cost uint64) {
	b.pause = min(max(2*b.pause, 2*snapshotCheckEvery), snapshotRetryMax)
	b.at, b.cost = time.Now().Add(b.pause), cost
}

// compaction returns the snapshot option that sets how far the log is compacted afterwards. A
// leader keeps the entries that lagging followers need. Otherwise a follower could receive a
// snapshot, find the following entries already compacted, and start over forever. If the disk is
// nearly full (low), only one entry is kept.
func (w *snapshotWriter) compaction(low bool) dragonboat.SnapshotOption {
	option := dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionOverhead: 1}
	if low {
		return option
	}
	option.CompactionOverhead = w.snapshots.overhead()
	if v := w.leadership.view(); v.leader == w.cfg.ReplicaID {
		if index := w.snapshots.held(w.transport.Positions(v.term, time.Now().Add(-retainFor)), option.CompactionOverhead); index > 0 {
			option.CompactionOverhead, option.CompactionIndex = 0, index
		}
	}
	return option
}

// write writes a snapshot and reports whether the newest one is up to date.
func (w *snapshotWriter) write(low bool) (bool, error) {
	if w.cfg.BeforeCompaction != nil {
		w.cfg.BeforeCompaction()
	}
	request, err := w.raft.snapshot(w.compaction(low))
	if err != nil {
		w.cfg.Log.Debug().Err(err).Msg("a snapshot is due and cannot be written yet")
		return false, nil
	}
	var result dragonboat.RequestResult
	select {
	case result = <-request.ResultC():
	case <-w.closing:
		return false, nil
	}
	if result.Completed() {
		w.stats.snapshotsCreated.Inc()
		w.damage.unrepaired.Store(false)
		w.snapshots.finish(w.cfg.snapshotBytes(), w.cfg.StateBytes())
		w.cfg.Log.Debug().Uint64("index", result.SnapshotIndex()).Msg("snapshot written")
		return true, nil
	}
	// The result does not show every failure, so also check for an error recorded during the write.
	if err := w.snapshots.takeFailure(); err != nil || result.Aborted() {
		w.stats.snapshotsFailed.Inc()
		w.cfg.Log.Error().Err(err).
			Msg("snapshot could not be written; the log keeps growing until one succeeds: check the disk of the data directory")
		return false, cmp.Or(err, errors.New("aborted"))
	}
	return true, nil // nothing has been applied since the last snapshot
}

// pacedWriter throttles the writing of a snapshot to protect client latency. After each write it
// pauses for a multiple of the time that producing the data took, so the pauses grow when the
// server is busy. It does not pause while the server is idle, because a finished snapshot shortens
// the next restart.
type pacedWriter struct {
	io.Writer
	stop     <-chan struct{}
	ratio    func() float64       // returns the ratio of pause to work
	activity func() uint64        // returns a counter that changes while clients are active
	lockWait func() time.Duration // returns the total time spent waiting for locks; may be nil
	task     *duty.Duty           // may be nil

	worked time.Time     // when work on the next write began
	total  time.Duration // total working time so far
	waited time.Duration // the latest result of lockWait
	seen   uint64        // the latest result of activity
	active time.Time     // when seen last changed
}

func (p *pacedWriter) Write(b []byte) (int, error) {
	n, err := p.Writer.Write(b)
	if p.task != nil {
		p.task.Progress(0)
	}
	if now := p.activity(); now != p.seen {
		p.seen, p.active = now, time.Now()
	}
	work := time.Since(p.worked)
	if p.lockWait != nil {
		waited := p.lockWait()
		work -= waited - p.waited
		p.waited = waited
	}
	p.total += work
	if err == nil && time.Since(p.active) < snapshotIdleAfter {
		p.pause(time.Duration(p.ratio() * float64(work)))
	}
	p.worked = time.Now()
	return n, err
}

func (p *pacedWriter) pause(d time.Duration) {
	if d <= 0 {
		return
	}
	select {
	case <-time.After(min(d, snapshotPauseMax)):
	case <-p.stop:
	}
}
