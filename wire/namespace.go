package wire

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/znode"
)

// NamespaceEntry is a namespace with its limits and usage.
type NamespaceEntry struct {
	access.Namespace
	Nodes, Bytes int64 // hard quota; 0 is unlimited

	UsedNodes, UsedBytes int64 // counted only while the namespace has a quota
	UsedSessions         int64
	UsedWatches          int64 // on the responding server
}

func (e *NamespaceEntry) numbers() []*int64 {
	return []*int64{&e.WriteRate, &e.Watches, &e.Sessions, &e.Nodes, &e.Bytes, &e.UsedNodes, &e.UsedBytes, &e.UsedSessions, &e.UsedWatches}
}

// AppendNamespacesReply appends the reply frame for one page of a Namespaces request.
func AppendNamespacesReply(dst []byte, xid Xid, zxid znode.Zxid, page []NamespaceEntry, more bool) []byte {
	dst, mark := BeginReply(dst, xid, zxid)
	dst = AppendArray(AppendArray(dst, 2), len(page))
	for i := range page {
		numbers := page[i].numbers()
		dst = AppendBool(AppendString(AppendArray(dst, 2+len(numbers)), page[i].Name), page[i].NoDNS)
		for _, n := range numbers {
			dst = AppendInt(dst, *n)
		}
	}
	return EndFrame(AppendBool(dst, more), mark)
}

// DecodeNamespaces decodes the result of a Namespaces request and calls visit for each entry.
func DecodeNamespaces(result []byte, visit func(NamespaceEntry)) (more bool, err error) {
	return decodePage(result, func(d *Decoder) (e NamespaceEntry) {
		f := d.Fields(1)
		if f.Next() {
			e.Name = d.String()
		}
		if f.Next() {
			e.NoDNS = d.Bool()
		}
		f.ints(e.numbers()...)
		f.End()
		return e
	}, visit)
}
