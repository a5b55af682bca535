package server

import (
	"bytes"
	"io"
	"regexp"

	"github.com/VictoriaMetrics/metrics"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/service/measure"
)

// WriteMetrics writes the server, log and process metrics in the Prometheus text format.
// [metric.Descriptions] describes them.
func (s *Server) WriteMetrics(w io.Writer) {
	var all bytes.Buffer
	s.counters.Write(&all)
	metric.AuditLogFailing.Write(&all, flag(s.audit.failing.Load()))
	if tls := s.ports.tls; tls != nil {
		metric.TLSCertificateNotAfterSeconds.With("port", "clients").WriteUint(&all, uint64(tls.NotAfter().Unix()))
	}
	st := s.Status()
	writeGauges(&all, st)
	writeLimits(&all, st, s.limits.Load())
	metric.LargeWriteBytesInFlight.Write(&all, float64(s.window.InFlight()))
	s.meter.requests.Write(&all)
	s.tenants.writeMetrics(&all)
	s.monitor.writeMirrorMetrics(&all)
	s.monitor.writeTokenMetric(&all)
	if s.archive != nil {
		s.archive.WriteMetrics(&all)
	}
	s.raft.WriteMetrics(&all)
	if s.config.Metrics != nil {
		s.config.Metrics(&all)
	}
	writeProcessMetrics(&all)
	metrics.WriteFDMetrics(&all)
	measure.Describe(w, all.Bytes())
}

var lastBucket = regexp.MustCompile(`(?m)^(go_\w+)_bucket\{le="\+Inf"\} (\d+)$`)

// writeProcessMetrics adds the _count that the library omits from the Go runtime's histograms.
func writeProcessMetrics(w *bytes.Buffer) {
	var process bytes.Buffer
	metrics.WriteProcessMetrics(&process)
	w.Write(lastBucket.ReplaceAll(process.Bytes(), []byte("$0\n${1}_count $2")))
}

// writeGauges writes the metrics that derive from one Status.
func writeGauges(w io.Writer, st Status) {
	metric.BuildInfo.With("version", st.Version).With("commit", st.Commit).With("commit_date", st.CommitDate).Write(w, 1)
	metric.Znodes.Write(w, float64(st.Znodes))
	metric.DataBytes.Write(w, float64(st.DataBytes))
	metric.Sessions.Write(w, float64(st.Sessions))
	metric.Connections.Write(w, float64(st.Connections))
	metric.ZooKeeperConnections.Write(w, float64(st.ZooKeeperConnections))
	metric.ZooKeeperRequests.WriteUint(w, st.ZooKeeperRequests)
	metric.ZooKeeperReplies.WriteUint(w, st.ZooKeeperReplies)
	metric.Watches.Write(w, float64(st.Watches))
	metric.RequestsInFlight.Write(w, float64(st.RequestsInFlight))
	metric.BytesInFlight.Write(w, float64(st.BytesInFlight))
	metric.ConnectionsPerAddress.Write(w, float64(st.ConnectionsPerAddress))
	metric.ConnectionsPerUser.Write(w, float64(st.ConnectionsPerUser))
	metric.SessionsPerUser.Write(w, float64(st.SessionsPerUser))
	metric.HistoryFromZxid.Write(w, float64(st.HistoryFrom))
	metric.HistoryChanges.Write(w, float64(st.HistoryChanges))
	metric.HistoryBytes.Write(w, float64(st.HistoryBytes))
	metric.Zxid.Write(w, float64(st.Zxid))
	metric.ClusterClockSeconds.Write(w, float64(st.ClockMS)/1000)
	metric.FreeDiskBytes.Write(w, float64(st.FreeDisk))
	metric.LowDisk.Write(w, flag(st.LowDisk))
	metric.MemoryUsedBytes.Write(w, float64(st.MemoryUsed))
	metric.MemoryLimitBytes.Write(w, float64(st.MemoryLimit))
	metric.LowMemory.Write(w, flag(st.LowMemory))
	metric.IsLeader.Write(w, flag(st.Leader == st.Server))
	metric.Ready.Write(w, flag(st.Ready))
	for _, code := range health.Codes {
		n := 0
		for i := range st.Problems {
			if st.Problems[i].Code == code {
				n++
			}
		}
		metric.Problem.With("code", string(code)).Write(w, float64(n))
	}
}

// writeLimits writes each configured limit and its usage.
func writeLimits(w io.Writer, st Status, limits *limits) {
	for _, l := range []struct {
		name      string
		used, max int64
	}{
		{"connections", int64(st.Connections), int64(limits.ConnectionsMax)},
		{"connections_per_address", int64(st.ConnectionsPerAddress), int64(limits.ConnectionsPerAddressMax)},
		{"connections_per_user", int64(st.ConnectionsPerUser), int64(limits.ConnectionsPerUserMax)},
		{"sessions_per_user", int64(st.SessionsPerUser), int64(limits.SessionsPerUserMax)},
		{"watches", int64(st.Watches), int64(limits.WatchesMax)},
		{"requests", st.RequestsInFlight, limits.RequestsInFlightMax},
		{"request_bytes", st.BytesInFlight, limits.BytesInFlightMax},
	} {
		if l.max > 0 {
			metric.Limit.With("limit", l.name).WriteUint(w, uint64(l.max))
			metric.LimitUsed.With("limit", l.name).WriteUint(w, uint64(max(l.used, 0)))
		}
	}
	metric.DiskWatermarkBytes.WriteUint(w, limits.DiskWatermark)
}

func flag(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
