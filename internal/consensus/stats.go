package consensus

import (
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/histogram"
	"github.com/coxswain-io/coxswain/internal/base/metric"
)

// stats holds the log's metrics. Dragonboat's are process-wide.
type stats struct {
	set     *metrics.Set
	started time.Time

	submits, proposals, elections                         *metrics.Counter
	barrierWaiters, barrierRounds, barrierQuestions       *metrics.Counter
	snapshotsCreated, snapshotsRecovered, snapshotsFailed *metrics.Counter

	barrier histogram.Histogram // duration of each read barrier round
}

func newStats(l *Log) *stats {
	set := metrics.NewSet()
	counter := func(name metric.Name) *metrics.Counter { return set.NewCounter(string(name)) }
	set.NewGauge(string(metric.LogAppliedIndex), func() float64 { return float64(l.applied.Load()) })
	set.NewGauge(string(metric.LogBoot), func() float64 { return float64(l.dir.starts.Count) })
	set.NewGauge(string(metric.LogIsLeader), func() float64 {
		if l.IsLeader() {
			return 1
		}
		return 0
	})
	return &stats{
		set: set, started: time.Now(),
		submits:            counter(metric.LogSubmits),
		proposals:          counter(metric.LogProposals),
		elections:          counter(metric.Elections),
		barrierWaiters:     counter(metric.LogBarrierWaiters),
		barrierRounds:      counter(metric.LogBarrierRounds),
		barrierQuestions:   counter(metric.LogBarrierQuestions),
		snapshotsCreated:   counter(metric.LogSnapshotsCreated),
		snapshotsRecovered: counter(metric.LogSnapshotsRecovered),
		snapshotsFailed:    counter(metric.LogSnapshotsFailed),
	}
}

// WriteMetrics writes this log's metrics in the Prometheus text format, along with the process-wide
// default set of github.com/VictoriaMetrics/metrics, which includes Dragonboat's.
func (l *Log) WriteMetrics(w io.Writer) {
	l.stats.set.WritePrometheus(w)
	l.stats.barrier.Write(w, string(metric.StageDurationSeconds), `stage="barrier"`)
	if l.files != nil {
		l.files.Syncs().Write(w, string(metric.StageDurationSeconds), `stage="fsync"`)
		writeTiming(w, l.Timing())
	}
	l.writeLag(w)
	dragonboat.WriteHealthMetrics(w)
}

func writeTiming(w io.Writer, t *health.Timing) {
	metric.ElectionTimeoutSeconds.Write(w, t.ElectionTimeoutSeconds)
	metric.FsyncSeconds.Write(w, t.FsyncSeconds)
	for _, id := range slices.Sorted(maps.Keys(t.PeerRTTSeconds)) {
		metric.PeerRTTSeconds.With("server", strconv.FormatUint(id, 10)).Write(w, t.PeerRTTSeconds[id])
	}
}

// writeLag writes the followers' lag, which is available only on the leader.
func (l *Log) writeLag(w io.Writer) {
	if !l.IsLeader() {
		return
	}
	others := map[uint64]string{}
	maps.Copy(others, l.raft.voters())
	maps.Copy(others, l.roster.learners())
	delete(others, l.cfg.ReplicaID)
	applied := l.applied.Load()
	for _, id := range slices.Sorted(maps.Keys(others)) {
		has := l.transport.Promised(id).Index
		metric.FollowerLagEntries.With("server", strconv.FormatUint(id, 10)).WriteUint(w, applied-min(applied, has))
		heard := l.transport.LastHeard(id)
		if heard.IsZero() {
			heard = l.stats.started
		}
		metric.FollowerSilentSeconds.With("server", strconv.FormatUint(id, 10)).Write(w, time.Since(heard).Seconds())
	}
}
