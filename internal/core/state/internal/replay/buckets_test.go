package replay

import (
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// buckets reserves tokens with clocks that disagree, beside older clients and edits by hand.
func buckets(r *run) {
	const path, byClient = "/bucket", `{"rate":3.3,"burst":5,"limit":0,"draws_ms":1,"tokens":0.5,"taken":7}`
	r.newCluster(feature.First)
	r.apply("raise", func(b *state.Batch) { b.Raise(feature.First, r.level, state.ClusterID{0: 1, 8: 2, 11: 3}) })
	r.openSessions()
	r.guest.put(path, byClient)
	call := func() tokenbucket.Call {
		return tokenbucket.Call{Tokens: mostly[int64](r, 1, 0, 3, 6), PatienceMS: pick[int64](r, 0, 300, 5000)}
	}
	nowMS := int64(startMS)
	for range 600 {
		passedMS := mostly[int64](r, 170, 0, 1, 999, 1001)
		nowMS += passedMS
		if r.oneIn(2) {
			r.beat()
			r.stepClock(session.Clock(2 * passedMS))
		}
		r.header.TimeMS = nowMS + mostly[int64](r, 0, -50, 299_000, 301_000, -3_600_000)
		node := r.s.Tree().Get(path)
		stored, _ := tokenbucket.Parse(node.Data())
		unchanged := znode.Guard{}.AndMzxid(node.Stat().Mzxid)
		switch r.random.IntN(40) {
		case 0:
			r.guest.send(wire.Request{Kind: wire.Multi, Ops: []znode.Op{{Kind: znode.OpSet, Path: path, Data: []byte(byClient), Guard: unchanged}}})
		case 1:
			r.guest.send(wire.Request{
				Kind: wire.Txn, If: []znode.Op{{Kind: znode.OpCheck, Path: path, Guard: unchanged}},
				Ops: []znode.Op{set(path, byClient)}, Else: []znode.Op{read(path)},
			})
		case 2, 3:
			r.guest.do(set(path, pick(r, byClient, `{"burst":0}`, "{ \"burst\": 2,\r\n \"rate\": 1e1 }\n",
				`{"rate":1,"burst":9,"draws_ms":1,"clock_ms":5,"idle":true}`, `{"rate":7,"burst":4,"cluster":9,"debt":2}`)))
		case 4:
			r.restart()
		case 5, 6:
			waiter := createAs(znode.ModeEphemeral, path+mostly(r, "/turn-1", "/other"), "1")
			waiter.Counters = pick(r, nil, nil, &znode.Counters{Version: 1}, &znode.Counters{Version: 2})
			r.guest.do(waiter)
			r.guest.do(check(path), znode.Op{Kind: znode.OpReserve, Path: path, Data: tokenbucket.Reserve(call())})
			r.guest.do(remove(waiter.Path))
			r.guest.do(check(path), set(path, `{"rate":2,"burst":3,"draws_ms":1,"tokens":0}`))
		default:
			end := stored.Taken - pick[int64](r, -1, 0, 1, 2, 4)
			refund := tokenbucket.Refund(tokenbucket.Span{From: end - pick[int64](r, 1, 2), To: end})
			request := mostly(r, tokenbucket.Reserve(call(), call()), nil, tokenbucket.SetLimit(pick(r, 0, 0.7, 21), 4),
				refund, refund, refund)
			if r.level >= feature.Reschedules && r.oneIn(10) {
				request = tokenbucket.Forgive(end)
			}
			r.guest.send(wire.Request{Kind: wire.Multi, Ops: []znode.Op{{Kind: znode.OpReserve, Path: path, Data: request}}})
		}
	}
	if r.level >= feature.Provisional {
		provisionalBuckets(r, nowMS)
		fastBucket(r)
	}
}

// provisionalBuckets reserves tokens for callers with different limits, until one stores a limit.
func provisionalBuckets(r *run, nowMS int64) {
	const path = "/limiters/provisional"
	full := tokenbucket.Bucket{Rate: 2, Burst: 3, Level: 3, DrawsMS: 1}
	create := znode.Op{
		Kind: znode.OpCreate, Path: path, Data: full.Encode(), Flags: znode.CreateParents | znode.CreateIfAbsent, Provisional: true,
	}
	for i := range 60 {
		nowMS += pick[int64](r, 100, 14_999, 15_000)
		r.header.TimeMS = nowMS
		request := tokenbucket.Reserve(tokenbucket.Call{Tokens: 1, PatienceMS: 5000})
		request = tokenbucket.WithLimit(request, pick(r, 0, 0.5, 2, 9), pick[int64](r, 1, 3))
		if i == 50 {
			request = tokenbucket.SetLimit(4, 4)
		}
		r.guest.do(create, znode.Op{Kind: znode.OpReserve, Path: path, Data: request})
		if r.oneIn(10) {
			r.restart()
		}
	}
}

// fastBucket empties a large bucket, and then reserves single tokens with a small burst. Their refill
// time is not a whole number of milliseconds.
func fastBucket(r *run) {
	const path, rate, burst = "/limiters/fast", 600, 60_000
	take := func(tokens int64) znode.Op {
		request := tokenbucket.Reserve(tokenbucket.Call{Tokens: tokens, PatienceMS: 5000})
		return znode.Op{Kind: znode.OpReserve, Path: path, Data: tokenbucket.WithLimit(request, rate, tokens)}
	}
	full := tokenbucket.Bucket{Rate: rate, Burst: burst, Level: burst, DrawsMS: 1}
	r.guest.do(znode.Op{Kind: znode.OpCreate, Path: path, Data: full.Encode(), Provisional: true}, take(burst))
	for range 10 {
		r.guest.do(take(1), check(path))
	}
}
