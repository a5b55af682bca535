package replay

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// arguments tries both sides of each rule for paths, modes, flags and guards.
func arguments(r *run) {
	w := r.guest
	paths := []string{"", "a", "/", "/a/", "/a//b", "/.", "/../a", "/...", "/\x80", "/zookeeper", "/zookeeper/a", "/zookeepers", "/coxswain"}
	for _, c := range []rune{0x1f, 0x20, 0x7e, 0x7f, 0x80, 0x9f, 0xa0, 0xd7ff, 0xe000, 0xf8ff, 0xf900, 0xffef, 0xfff0, 0xfffd, 0xffff, 0x10000} {
		paths = append(paths, "/"+string(c))
	}
	for _, size := range []int{4077, 4096, 32749, 32768} {
		paths = append(paths, "/"+filler(size-1), "/"+filler(size))
	}
	paths = append(paths, filler(256), filler(257), filler(255)+"é", strings.Repeat("/d", 256), strings.Repeat("/d", 257))
	for _, path := range paths {
		w.each(create(path, ""), sequential(path, ""))
	}
	w.do(create("/a/b", ""))
	absent := znode.Guard{}.AndAbsent()
	for _, path := range []string{"relative", "/", "/a", "/coxswain/access"} {
		for _, op := range []znode.Op{
			remove(path), set(path, ""), check(path), read(path), incr(path, 1), setACL(path, nil), {Kind: znode.OpDraw, Path: path},
			copyTree(path, "/a/c"), moveTree("/a", path), withFlags(create(path, ""), znode.CreateIfAbsent),
		} {
			r.admin.each(op, guarded(op, absent))
		}
		w.send(wire.Request{Kind: wire.Txn, If: []znode.Op{check("/absent"), guarded(check(path), absent.AndVersion(0))}})
	}
	w.each(copyTree("/a", "/"+filler(4095)), copyTree("/a", "/y"+filler(32766)), copyTree("/a", "/y"+filler(4094)), moveTree("/d", "/a/d"))
	for mode := range znode.Mode(8) {
		for _, ttl := range []int64{0, 1, 1<<40 - 1, 1 << 40} {
			w.do(znode.Op{Kind: znode.OpCreate, Path: fmt.Sprint("/m", r.next()), Mode: mode, TTLMS: ttl})
		}
		w.do(znode.Op{Kind: znode.OpIncr, Path: fmt.Sprint("/m", r.next()), Mode: mode, Flags: znode.CreateIfAbsent})
	}
	for flags := range znode.CreateFlags(9) {
		w.do(withFlags(create(fmt.Sprint("/f", r.next(), "/a"), ""), flags))
	}
	for _, n := range []int64{-1, 0, 1 << 31, 1 << 48, 1<<48 + 1} {
		w.do(znode.Op{Kind: znode.OpSet, Path: "/a", Counters: &znode.Counters{Sequence: n, Version: n}}, sequential("/a/", ""))
		w.overZooKeeper().do(guarded(check("/a"), znode.IfVersion(0)))
	}
	w.each(create("/s/n0000000001", ""), sequential("/s/n", ""))
	for _, name := range []string{"123456789", "n123456789", "0000000001", "0000000002"} {
		w.do(ephemeral("/lock/"+name, ""))
		w.do(moveTree("/lock", "/moved"), moveTree("/moved", "/lock"))
	}
	checks := slices.Repeat([]znode.Op{check("/")}, 1001)
	w.do(checks[:1000]...)
	w.do(checks...)
	for _, n := range []int{998, 999, 1000, 1001} {
		w.send(wire.Request{Kind: wire.Txn, If: checks[:n], Ops: checks[:1], Else: checks[:1]})
	}
}

// queueItems are the names of items in the queue /q, and names that only resemble them.
var queueItems = []string{
	"/q/items/500-0000000001", "/q/items/500-0000000002-delayed-0000000002", "/q/items/500-0000000003-retry-0000000004",
	"/q/items/50-0000000005", "/q/items/500-000000006", "/q/items/5x0-0000000007", "/q/items/500-000000000x",
	"/q/items/500-0000000008-delayed-000000008", "/q/other/500-0000000009-delayed-0000000009",
}

// nodes mixes writes with expiry.
func nodes(r *run) {
	paths := []string{"/a", "/a/b", "/a/b/c", "/a/d", "/e", "/e/f"}
	for range 600 {
		r.admin.randomWrite(paths...)
		if r.oneIn(8) {
			r.wait(pick[session.Clock](r, 1, 1000, 1000))
		}
		if n := r.s.Tree().Get(pick(r, paths...)); n != nil && n.Kind().Expires() {
			e := n.Expiry()
			e.Czxid, e.Mzxid, e.Created = mostly(r, e.Czxid, 1), mostly(r, e.Mzxid, 1), mostly(r, e.Created, -1, 9)
			r.apply("reap "+e.Path, func(b *state.Batch) { pick(r, b.Reap, b.ReapTimed)(e) })
		}
	}
	r.guest.each(withFlags(expiring("/parent/timed", ""), znode.CreateContainers), expiring("/plain", ""))
	timed, parent := r.s.Tree().Get("/parent/timed").Expiry(), r.s.Tree().Get("/parent").Expiry()
	parent.Path = ""
	for _, ms := range []session.Clock{0, 1, 1999, 1} {
		r.wait(ms)
		r.reap("/plain")
		r.apply("reap a node and its parent", func(b *state.Batch) {
			b.ReapTimed(timed)
			b.Reap(parent)
		})
	}
	for _, item := range queueItems {
		claim := item + "/claim"
		r.guest.each(expiring(item+"/delay", ""), remove(item+"/delay"), ephemeral(claim, ""), remove(claim), ephemeral(claim, ""))
	}
	r.restart()
	r.guest.do(moveTree("/q", "/moved"))
}

// numbers covers increments and token buckets.
func numbers(r *run) {
	w := r.guest
	for _, stored := range []string{"", "-1", "1", " 1", "9223372036854775808"} {
		for _, delta := range []int64{0, math.MinInt64, math.MaxInt64} {
			w.put("/n", stored)
			w.do(incr("/n", delta))
		}
	}
	bucket := func(rate int, tokens string, taken int64) string {
		return fmt.Sprintf(`{"rate":%d,"tokens":%s,"taken":%d}`, rate, tokens, taken)
	}
	draw := func(stored, proposed string, tokens int64) {
		w.put("/bucket", stored)
		w.do(znode.Op{Kind: znode.OpDraw, Path: "/bucket", Data: []byte(proposed), Delta: tokens})
	}
	for _, size := range []int{1024, 1025} {
		draw(bucket(1, "5", 0), fmt.Sprintf("%-*s", size, bucket(1, "4", 1)), 1)
	}
	if r.level < 13 {
		return
	}
	random := func() string {
		tokens := mostly(r, pick(r, "0", "1", "2.5"), "-1", "x", "9223372036854775807", "1e30")
		return bucket(mostly(r, 1, 2), tokens, mostly(r, r.random.Int64N(4), -1, math.MaxInt64-1, math.MaxInt64))
	}
	for range 400 {
		draw(random(), random(), pick[int64](r, 0, 1, 1, 2))
	}
}

// largeValues covers the limits on data.
func largeValues(r *run) {
	w := r.guest
	for _, size := range []int{1 << 20, 1<<20 + 1} {
		w.put("/large", filler(size))
		w.do(guarded(check("/large"), znode.Guard{}.AndData(make([]byte, size))))
	}
	for _, size := range []int{3 << 19, 3<<19 + 1} {
		w.put("/etcd/keys/k", filler(size))
	}
	w.each(read("/etcd/keys/k"), copyTree("/etcd/keys/k", "/k"), copyTree("/large", "/etcd/keys/l"), moveTree("/etcd/keys/l", "/l"))
	w.do(create("/byte", "1"))
	w.do(read("/large"), read("/"))
	w.do(read("/large"), read("/byte"))
	for _, size := range []int{1 << 19, 3 << 19} { // the second change is too large for a head
		w.do(set("/etcd/keys/k", filler(size)), set("/etcd/keys/k", filler(size)))
	}
	w.forgetful = true
	w.each(read("/large"), check("/"))
	w.forgetful = false
	w.do(create("/tree", ""))
	var copies []znode.Op
	for i := range 64 {
		copies = append(copies, copyTree("/large", fmt.Sprint("/tree/", i)))
	}
	w.do(copies...)
}

// largeTrees covers the limits on copies, on the paths of new parents, and on tombstones.
func largeTrees(r *run) {
	w := r.guest
	w.do(create("/tree/0", filler(1<<20)))
	for i := 1; i < 32; i++ {
		w.do(copyTree("/tree/0", fmt.Sprint("/tree/", i)))
	}
	for i := range 128 { // copies share their data
		w.do(copyTree("/tree", fmt.Sprint("/copy", i)))
	}
	var deep []znode.Op
	for i := range 9 {
		deep = append(deep, create(fmt.Sprint("/", i, filler(32_000), strings.Repeat("/d", 255)), ""))
	}
	w.do(deep...)
	for range 65 {
		reader := r.logIn("")
		reader.do(read("/tree/0"))
		w.kill(reader)
	}
}

// manyNodes covers the limits on the nodes of a transaction and a session.
func manyNodes(r *run) {
	w := r.guest.overZooKeeper()
	add := func(parent string, n int) {
		w.do(slices.Repeat([]znode.Op{createAs(znode.ModeEphemeralSequential, parent+"/", "")}, n)...)
	}
	for _, n := range []int{20_001, 20_000, 20_000, 9999} {
		add("/a", n)
	}
	for _, n := range []int{20_000, 20_000, 10_000} {
		add("/b", n)
	}
	add("/c", 1)
	add("/c", 1)
	w.each(moveTree("/a", "/moved"), removeTree("/b"))
	w.do(removeTree("/a"), create("/parent/child", ""))
	r.admin.mirror(r.listing(wire.MirrorReset, "/", putDelta("/", "")))
}

// manyDeletions makes the record of deletions merge and truncate its entries.
func manyDeletions(r *run) {
	w := r.guest.overZooKeeper()
	for i, n := range []int{2047, 2048, 2000, 2000, 2000} {
		parent := fmt.Sprint("/", i)
		w.do(slices.Repeat([]znode.Op{sequential(parent+"/", "")}, n)...)
		w.do(removeTree(parent))
	}
	for size := 189; size < 194; size++ {
		for _, path := range []string{"/" + filler(size), "/etcd/" + filler(size)} {
			w.do(create(path, ""), remove(path))
		}
	}
	for i, n := range []int{64, 65, 150} { // 64 such paths fill a head
		w.do(slices.Repeat([]znode.Op{sequential(fmt.Sprint("/etcd/keys/", i, filler(4074)), "")}, n)...)
		w.do(removeTree("/etcd/keys"))
	}
}
