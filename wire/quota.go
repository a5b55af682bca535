package wire

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/znode"
)

// AppendQuotasReply appends a Quotas reply frame.
func AppendQuotasReply(dst []byte, xid Xid, zxid znode.Zxid, all []znode.QuotaUse) []byte {
	dst, mark := BeginReply(dst, xid, zxid)
	return EndFrame(appendQuotas(AppendArray(dst, 1), all), mark)
}

func appendQuotas(dst []byte, all []znode.QuotaUse) []byte {
	dst = AppendArray(dst, len(all))
	for i := range all {
		q := &all[i]
		var overheads []*znode.Overhead
		if q.Metadata.Limit > 0 || q.Sessions.Limit > 0 {
			overheads = overheadsOf(q)
		}
		dst = AppendString(AppendArray(dst, 3+len(overheads)), q.Path)
		dst = appendLimit(dst, q.Nodes, q.UsedNodes)
		dst = appendLimit(dst, q.Bytes, q.UsedBytes)
		for _, o := range overheads {
			dst = AppendInt(AppendInt(AppendArray(dst, 2), o.Used), o.Limit)
		}
	}
	return dst
}

// overheadsOf returns the optional fields of a quota in wire order.
func overheadsOf(q *znode.QuotaUse) []*znode.Overhead {
	return []*znode.Overhead{&q.Metadata, &q.Sessions, &q.Outcomes, &q.Keys, &q.UserKeys}
}

func appendLimit(dst []byte, l access.Limit, used int64) []byte {
	return AppendInt(AppendInt(AppendInt(AppendArray(dst, 3), l.Soft), l.Hard), used)
}

// DecodeQuotas decodes the result of a Quotas.
func DecodeQuotas(result []byte) (all []znode.QuotaUse, err error) {
	d := NewDecoder(result)
	outer := d.Fields(0)
	if outer.Next() {
		for range d.Array(0, znode.MaxDepth+1) {
			q := decodeQuota(&d)
			if d.Err() != nil {
				return nil, d.Err()
			}
			all = append(all, q)
		}
	}
	outer.End()
	return all, d.End()
}

func decodeQuota(d *Decoder) (q znode.QuotaUse) {
	f := d.Fields(1)
	if f.Next() {
		q.Path = d.String()
	}
	if f.Next() {
		q.Nodes, q.UsedNodes = decodeLimitUse(d)
	}
	if f.Next() {
		q.Bytes, q.UsedBytes = decodeLimitUse(d)
	}
	for _, o := range overheadsOf(&q) {
		if f.Next() {
			pair := d.Fields(0)
			pair.ints(&o.Used, &o.Limit)
			pair.End()
		}
	}
	f.End()
	return q
}

func decodeLimitUse(d *Decoder) (l access.Limit, used int64) {
	f := d.Fields(0)
	f.ints(&l.Soft, &l.Hard, &used)
	f.End()
	return l, used
}
