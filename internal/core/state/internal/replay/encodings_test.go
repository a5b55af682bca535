package replay

import (
	"bytes"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// encodings sends damaged entries and requests, because the decoder's messages are recorded too.
func encodings(r *run) {
	op := guarded(set("/a", "1"), znode.IfVersion(1).AndCzxid(2).AndData(nil))
	mirror := r.mirrorCommand(wire.MirrorStart, "/m")
	mirror.Batch.Deltas, mirror.Batch.Keys = []znode.Delta{putDelta("/", "")}, []wire.MirrorKey{{}}
	requests := []wire.Request{
		{Kind: wire.Create, Ops: []znode.Op{create("/a", "1")}},
		{Kind: wire.Multi, Ops: []znode.Op{op, setACL("/a", access.Open()), incr("/a", 1)}},
		{Kind: wire.Txn, If: []znode.Op{check("/a")}, Ops: []znode.Op{op}, Else: []znode.Op{read("/a")}},
		{Kind: wire.Import, Import: wire.ImportPart{ID: 1, Nodes: []znode.Record{{Path: "/i"}}}},
		{Kind: wire.RotateToken},
		{Kind: wire.Mirror, Mirror: &mirror},
	}
	for range 500 {
		req := pick(r, requests...)
		kind, body := req.Kind, wire.AppendRequestBody(nil, &req)
		if r.oneIn(6) {
			key := wire.Idempotency{Key: "k", Sequence: pick[uint64](r, 0, 1)}
			kind, body = key.Wrapper(), wire.AppendKeyedBody(nil, key, kind, body)
		}
		r.guest.sendBody(kind, r.damage(body))
	}
	for kind := range wire.Kind(64) {
		w := r.open(access.Identity{})
		w.sendEncoded("no body", []byte{0x94, byte(kind), 1, 1, 0})
		w.sendBody(kind, []byte{0x92, pick[byte](r, 0, 3), 0xa1, '/'})
	}
	for _, depth := range []int{16, 17, 18} { // in a field of a later release
		r.guest.sendBody(wire.KillSession, slices.Concat([]byte{0x92, 0}, bytes.Repeat([]byte{0x91}, depth-1), []byte{0}))
	}
	for _, fields := range []int{32, 33} {
		r.guest.sendBody(wire.KillSession, append(wire.AppendArray(nil, fields), make([]byte, fields)...))
	}
	r.guest.sendBody(wire.Sequenced, []byte{0x95, 0xa1, 'k', 0xa0, 0, byte(wire.Multi), 0x90})
	for range 200 {
		r.applyEncoded("damaged entry", r.damage(r.encode(func(b *state.Batch) {
			r.guest.randomCommand(b)
			b.Raise(0, 0, thisCluster)
			b.Etcd(r.next(), 1, &r.guest.who, "/etcd", r.damage((&kv.Op{Kind: kv.Txn}).Append(nil)))
		})))
	}
}

func (w *writer) sendBody(kind wire.Kind, body []byte) {
	last := w.info().Last
	w.sendEncoded("malformed request", wire.AppendEncodedRequest(nil, kind, 1, last+1, last, body)[4:])
}

// damage truncates b, or changes one byte to a neighbor or to the start of another type.
func (r *run) damage(b []byte) []byte {
	i := r.random.IntN(len(b))
	if r.oneIn(8) {
		return b[:i]
	}
	b[i] = pick(r, b[i]+1, b[i]-1, 0xc0+byte(r.random.IntN(32)), pick[byte](r, 0x7f, 0x81, 0x90, 0x9f, 0xa0, 0xff))
	return b
}
