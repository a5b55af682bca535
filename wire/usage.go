package wire

import "github.com/coxswain-io/coxswain/znode"

// UsageEntriesMax limits each list in a [UsageReport].
const UsageEntriesMax = 100

// UsageReport is the result of a Usage request.
type UsageReport struct {
	Quotas  []znode.QuotaUse // readable quotas at or below the path, fullest first
	Traffic []TrafficSample  // on the responding server, oldest first
}

// TrafficSample summarizes the requests that completed in one interval.
type TrafficSample struct {
	IntervalMS int64
	Requests   int64
	LatencyUS  int64 // mean latency in microseconds
}

// AppendUsageReply appends the reply frame for a Usage request.
func AppendUsageReply(dst []byte, xid Xid, zxid znode.Zxid, u *UsageReport) []byte {
	dst, mark := BeginReply(dst, xid, zxid)
	dst = AppendArray(appendQuotas(AppendArray(dst, 2), u.Quotas), len(u.Traffic))
	for _, s := range u.Traffic {
		dst = AppendInt(AppendInt(AppendInt(AppendArray(dst, 3), s.IntervalMS), s.Requests), s.LatencyUS)
	}
	return EndFrame(dst, mark)
}

// DecodeUsage decodes the result of a Usage request.
func DecodeUsage(result []byte) (u UsageReport, err error) {
	d := NewDecoder(result)
	f := d.Fields(0)
	if f.Next() {
		for range d.Array(0, UsageEntriesMax) {
			u.Quotas = append(u.Quotas, decodeQuota(&d))
		}
	}
	if f.Next() {
		for range d.Array(0, UsageEntriesMax) {
			var s TrafficSample
			sample := d.Fields(0)
			sample.ints(&s.IntervalMS, &s.Requests, &s.LatencyUS)
			sample.End()
			u.Traffic = append(u.Traffic, s)
		}
	}
	f.End()
	return u, d.End()
}
