package replay

import (
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
)

func putKey(key, value string, lease int64) kv.Op {
	return kv.Op{Kind: kv.Put, Span: kv.Span{Key: key}, Value: []byte(value), Lease: lease}
}

func deleteKeys(from, to string) kv.Op {
	return kv.Op{Kind: kv.Delete, Span: kv.Span{Key: from, End: to}}
}
func grant(lease, ttl int64) kv.Op { return kv.Op{Kind: kv.Grant, Lease: lease, TTL: ttl} }
func etcdTxn(ops ...kv.Op) kv.Op   { return kv.Op{Kind: kv.Txn, Then: ops} }

// etcd writes op to the keyspace of w's user.
func (w *writer) etcd(op kv.Op) bool {
	root := "/etcd"
	if w.who.User == "member" {
		root = team + root
	}
	what := fmt.Sprintf("etcd operation %d %q", op.Kind, op.Key)
	return w.r.apply(what, func(b *state.Batch) { b.Etcd(w.r.next(), w.id, &w.who, root, op.Append(nil)) })
}

func (r *run) randomEtcdOp(depth int) kv.Op {
	span := func() kv.Span { return kv.Span{Key: pick(r, "a", "b", "c"), End: pick(r, "", "", "c", kv.Unbounded)} }
	view := r.s.Keyspace("/etcd", nil)
	header := int64(view.Header())
	op := kv.Op{
		Kind: pick(r, kv.Put, kv.Put, kv.Put, kv.Txn, kv.Kind(1+r.random.IntN(11)), kv.Kind(1+r.random.IntN(10)), kv.Kind(1+r.random.IntN(10))),
		Span: span(), Value: []byte(pick(r, "1", "2")), Lease: pick[int64](r, 0, 1, -2), KeepValue: r.oneIn(8), KeepLease: r.oneIn(8),
		Revision: pick(r, 0, 0, 1, header, header+1), TTL: mostly(r, pick[int64](r, 1, 3), 1<<40),
		Query: mostly(r, kv.Query{}, kv.Query{Limit: 1}, kv.Query{CountOnly: true}, kv.Query{Limit: 1, Descend: true}),
	}
	if op.Kind == kv.Txn && depth > 0 {
		for range r.random.IntN(3) {
			op.If = append(op.If, kv.Compare{
				Span: span(), Field: kv.Field(1 + r.random.IntN(5)), Less: r.oneIn(2), Equal: r.oneIn(2), Greater: r.oneIn(2),
				Number: pick(r, 0, 1, header), Value: op.Value,
			})
		}
		op.Then, op.Else = []kv.Op{r.randomEtcdOp(depth - 1), r.randomEtcdOp(0)}, []kv.Op{r.randomEtcdOp(depth - 1)}
	}
	return op
}

// etcd mixes etcd writes with native writes to their nodes, elections and expiry.
func etcd(r *run) {
	const lease = "/etcd/leases/0000000000000001"
	r.newCluster(r.level)
	r.guest.etcd(putKey("before any session", "", 0))
	r.openSessions()
	member := r.addTeam("")
	r.admin.do(create(userRoot+"app", "role app"))
	app := r.logIn("app")
	r.admin.put(accessRoot, "required")
	for i := range 1200 {
		mostly(r, r.admin, member, app, app, r.guest).etcd(r.randomEtcdOp(2))
		switch r.random.IntN(24) {
		case 0, 1:
			r.admin.randomWrite("/etcd/keys/a", "/etcd/keys/a/child", "/etcd/keys/b", "/etcd/keys/a!", "/etcd/compacted", lease, "/moved")
		case 2:
			r.apply("elected", func(b *state.Batch) { b.Elected(uint64(i / 20)) })
		case 3, 4, 5:
			r.wait(pick[session.Clock](r, 1000, 2000))
			r.reap(lease)
		case 6:
			r.admin.put(roleRoot+"app", fmt.Sprint(access.Perms(r.random.IntN(32)), " ", pick(r, "/etcd", "/etcd/keys", "/etcd/keys/a")))
		}
		if i%100 == 99 {
			r.admin.do(removeTree("/etcd"))
		}
	}
	var everyByte []byte
	for b := range 256 {
		everyByte = append(everyByte, byte(b))
	}
	r.admin.etcd(etcdTxn(grant(1, 2), putKey("leased", "", 1), putKey(string(everyByte), "", 0), putKey(".", "", 0), putKey("..", "", 0)))
	r.admin.each(moveTree("/etcd/keys/leased", "/leased"), create("/etcd/compacted", "999999"), create("/etcd/keys/parent/child", ""))
	r.admin.etcd(putKey("parent", "", 1))
	r.admin.each(set(accessRoot, "open"), setACL("/etcd/keys/leased", access.Creator()), create("/etcd/keys/.zz", ""))
	r.guest.etcd(deleteKeys("l", "m"))
	r.admin.etcd(deleteKeys(".", "/"))
	r.admin.etcd(etcdTxn(grant(9, 2), putKey("a", "", 0), kv.Op{Kind: kv.Revoke, Lease: 9}))
	r.admin.etcd(kv.Op{Kind: kv.Range, Span: kv.Span{Key: "a", End: "z"}, Query: kv.Query{Limit: 1 << 31}})
	r.serial--
	r.admin.etcd(putKey("repeated", "", 0))
	r.wait(1000)
	r.apply("elected", func(b *state.Batch) { b.Elected(1000) })
	r.restart()
	for _, ms := range []session.Clock{3000, 1} {
		r.wait(ms)
		r.reap(lease)
	}
	for _, n := range []int{128, 129} {
		nested := etcdTxn()
		for range n {
			nested = etcdTxn(nested)
		}
		r.admin.etcd(nested)
		r.admin.etcd(etcdTxn(slices.Repeat([]kv.Op{etcdTxn()}, n)...))
	}
}

// manyKeys covers the limits on the keys that a request visits or changes.
func manyKeys(r *run) {
	w := r.guest
	w.etcd(grant(1, 10))
	add := func(prefix string, n int) {
		var puts, batches []kv.Op
		for i := range n {
			puts = append(puts, putKey(fmt.Sprint(prefix, i), "", 1))
		}
		for batch := range slices.Chunk(puts, 128) {
			batches = append(batches, etcdTxn(batch...))
		}
		w.etcd(etcdTxn(batches...))
	}
	for _, prefix := range []string{"a", "b", "c", "d"} {
		add(prefix, 12_500)
	}
	add("e", 2)
	scan := func(from, to string) kv.Op { return kv.Op{Kind: kv.Range, Span: kv.Span{Key: from, End: to}} }
	w.etcd(etcdTxn(scan("a", "e"), scan("a", "e")))
	w.etcd(etcdTxn(scan("a", "e"), scan("a", "e1")))
	r.capacity = r.s.Footprint() + 2047 // memory for one further deletion
	w.etcd(deleteKeys("a", "f"))
	if r.level > 10 {
		w.etcd(etcdTxn(deleteKeys("a", "e1"), putKey("e1", "", 0)))
		w.etcd(etcdTxn(make([]kv.Op, 20_001)...))
		r.capacity = 0
		for _, prefix := range []string{"f", "g", "h", "i"} { // beyond the keys of one lease
			add(prefix, 12_500)
		}
	}
}
