package replay

import (
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// quotas mixes writes under small quotas that change.
func quotas(r *run) {
	for range 40 {
		root := pick(r, "/", "/a", "/a", "/a/b")
		r.setQuota(root, fmt.Sprintf("nodes %d %s\nbytes %d %s",
			1+r.random.IntN(6), pick(r, "soft", "hard"), pick(r, 1, 2, 20, 22), pick(r, "soft", "hard")))
		for range 12 {
			r.admin.randomWrite("/a", "/a/b", "/a/b/c", "/a/d", "/a/e/f")
		}
		if root == "/" || r.oneIn(2) {
			r.admin.do(remove(access.QuotaNode(root)))
		}
	}
	r.admin.do(create("/f/a", ""), create("/g/a", ""), create(quotaRoot+"%2Ff", "nodes 1 soft"), create(quotaRoot+"%2Fg", "nodes 1 soft"))
	r.restart()
	r.admin.do(removeTree("/a"))
}

// space mixes writes in a cluster that is full, or nearly so.
func space(r *run) {
	for range 40 {
		r.setLowDisk(r.oneIn(3))
		r.capacity = r.s.Footprint() + pick[int64](r, -1, 0, 1, 252, 1000)
		for range 8 {
			r.admin.randomWrite("/a", "/a/b", "/c", "/"+filler(62), "/"+filler(63), userRoot+"u")
		}
	}
	r.reset()
	w := r.guest
	w.do(create("/a", filler(65536)), create("/b", filler(65537)), ephemeral("/c", filler(65537)), create("/d", ""))
	r.capacity = r.s.Footprint() + 1000
	fill(1024, func(size int) bool { return w.grow("/", size) })
	r.setLowDisk(true)
	w.each(set("/a", filler(65536)), set("/b", filler(65537)), set("/c", filler(65537)), setACL("/b", nil))
	w.do(set("/a", filler(65536)), ephemeral("/e", ""))
	w.do(set("/b", filler(65537)), ephemeral("/f", ""))
	w.each(moveTree("/d", "/"+filler(63)), moveTree("/d", "/"+filler(62)))
}

func (w *writer) grow(path string, bytes int) bool {
	return w.do(set(path, filler(int(w.r.stat(path).DataLength)+bytes)))
}

// headroom tries each kind of write while ephemeral nodes use up the headroom of each limit.
func headroom(r *run) {
	for _, limit := range []struct {
		quota        string // or else the disk is low
		nodes, bytes int    // what takes about an eighth of the headroom
	}{
		{"nodes 1 hard", 32, 0},
		{"bytes 1 hard", 2, 4096},
		{"", 60, 4096},
	} {
		r.reset()
		w := r.addTeam("")
		w.do(create(team+"/counter", "9"), create(team+"/once/locks", ""), expiring(team+"/once/results/key-0", ""),
			create(team+"/plain/locks", ""), create(team+"/plain/results/key-0", ""), ephemeral(team+"/lock/holder", ""))
		w.do(create(team+"/named/locks", ""), expiring(team+"/named/results/other", ""), create(team+"/bucket", fullBucket))
		w.etcd(etcdTxn(grant(255, 600), putKey("counter", "9", 0)))
		r.setQuota(team, limit.quota)
		r.setLowDisk(limit.quota == "")
		leak := func(nodes, bytes int) bool {
			return w.do(slices.Repeat([]znode.Op{createAs(znode.ModeEphemeralSequential, team+"/leak", filler(bytes))}, nodes)...)
		}
		for range 9 {
			w.probeRanks()
			leak(limit.nodes, limit.bytes)
		}
		fill(limit.nodes, func(nodes int) bool { return leak(nodes, limit.bytes) })
		fill(limit.bytes, func(bytes int) bool { return leak(1, bytes) })
		fill(256, func(bytes int) bool { return w.grow(team+"/lock/holder", bytes) })
		r.admin.mirror(r.listing(wire.MirrorStart, team+"/standby", putDelta("/", "1")))
		r.guest.do(ephemeral("/outside", ""))
		r.admin.do(removeTree(team+"/plain/locks"), ephemeral("/larger", filler(1000)))
		r.admin.do(moveTree(team+"/counter", "/counter"))
		r.restart()
		r.setQuota(team, "nodes 100 hard\nbytes 1000 hard")
		r.setLowDisk(false)
		w.probeRanks()
		r.admin.kill(w)
	}
	r.reset()
	r.setQuota("/", "bytes 1000000 hard") // its headroom exceeds the minimum
	r.guest.do(create("/data", filler(1_000_000)))
	fill(4096, func(size int) bool { return r.guest.do(createAs(znode.ModeEphemeralSequential, "/e", filler(size))) })
}

const fullBucket = `{"rate":1,"tokens":1,"taken":9}`

// probeRanks tries a write of each rank, and undoes it.
func (w *writer) probeRanks() {
	const probe, holder, counter = team + "/probe", team + "/lock/holder", team + "/counter"
	try := func(created string, ops ...znode.Op) {
		if w.do(ops...) {
			w.do(removeTree(created))
		}
	}
	container := func(path, data string) znode.Op { return createAs(znode.ModeContainer, path, data) }
	lock := func(path string) znode.Op { return withFlags(ephemeral(path+"/lock", "1"), znode.CreateContainers) }
	for _, op := range []znode.Op{
		create(probe, "1"), expiring(probe, "1"), container(probe, ""), container(probe, "1"), lock(probe),
		ephemeral(probe, filler(4096)), ephemeral(probe, filler(4097)), ephemeral(probe+"/a", "1"), expiring(probe+"/a", "1"),
	} {
		try(probe, op)
	}
	try(probe, create(probe, "1"), ephemeral(probe+"/a", ""))
	try(probe, create(probe, "1"), expiring(probe+"/a", ""))
	try(probe, check(holder), create(probe, "1"))
	try(probe, check(counter), create(probe, "1"))
	try(probe, guarded(check(counter), znode.Guard{}.AndCzxid(w.r.stat(counter).Czxid)), create(probe, "1"))
	try(probe, ephemeral(probe, ""), remove(probe), create(probe, "1"))
	try(team+"/lock/held", check(holder), create(team+"/lock/held", "1"))
	try(team+"/lock/other", check(holder), create(team+"/lock/other", "1"))
	try(team+"/held", check(holder), create(team+"/held", "1"))
	for _, path := range []string{"/once/locks/key-1", "/once/locks/other", "/plain/locks/key-1", "/named/locks/key-1"} {
		try(team+path, lock(team+path))
		try(team+path, container(team+path, ""))
	}
	for _, result := range []znode.Op{create(probe, "1"), create(probe+"/a", "12"), ephemeral(probe, "1")} {
		w.do(ephemeral(team+"/claim", "1"))
		try(probe, remove(team+"/claim"), result)
		w.do(remove(team + "/claim"))
	}
	nine := znode.Guard{}.AndData([]byte("9"))
	for _, op := range []znode.Op{incr(counter, 1), set(counter, "10"), guarded(set(counter, filler(65)), nine), guarded(set(counter, filler(66)), nine)} {
		w.each(op, set(counter, "9"))
	}
	for _, guard := range []znode.Guard{{}, nine} {
		w.send(wire.Request{Kind: wire.Txn, If: []znode.Op{guarded(check(counter), guard)}, Ops: []znode.Op{set(counter, "10")}})
		w.do(set(counter, "9"))
	}
	w.do(znode.Op{Kind: znode.OpDraw, Path: team + "/bucket", Data: []byte(`{"rate":1,"tokens":0,"taken":10}`), Delta: 1})
	w.do(set(team+"/bucket", fullBucket))
	w.probeEtcdRanks()
}

func (w *writer) probeEtcdRanks() {
	for _, ttl := range []int64{600, 601} {
		w.etcd(grant(1, ttl))
		w.etcd(kv.Op{Kind: kv.Revoke, Lease: 1})
	}
	ifCreated := func(key string, op kv.Op) kv.Op {
		txn := etcdTxn(op)
		txn.If = []kv.Compare{{Span: kv.Span{Key: key}, Field: kv.FieldCreate, Equal: true, Number: int64(w.r.stat(team + "/etcd/keys/" + key).Czxid)}}
		return txn
	}
	for _, op := range []kv.Op{
		putKey("p/ff", "1", 255), putKey("p/other", "1", 255), putKey("counter", "10", 0),
		ifCreated("counter", putKey("p", "1", 0)), ifCreated("absent", putKey("p", "1", 0)), ifCreated("absent", putKey("counter", "10", 0)),
	} {
		w.etcd(op)
		w.etcd(etcdTxn(deleteKeys("p", "q"), putKey("counter", "9", 0)))
	}
}

// allowances uses up what a namespace may hold besides its data.
func allowances(r *run) {
	start := func(lowDisk bool) *writer {
		r.reset()
		member := r.addTeam("")
		r.setQuota(team, "bytes 4000000 hard")
		r.addSizedNodes(team)
		r.setLowDisk(lowDisk)
		return member
	}
	for _, lowDisk := range []bool{false, true} {
		start(lowDisk).exhaustReplies()
		start(lowDisk).exhaustKeys(team)
		for _, user := range []string{"second", "third", "fourth"} {
			r.admin.do(create(userRoot+user, "role team"))
			r.logIn(user).exhaustKeys(team)
		}
	}
	member := start(false)
	addPaths := func(mode znode.Mode, n, size int) bool {
		return member.overZooKeeper().do(slices.Repeat([]znode.Op{createAs(mode, team+"/"+filler(229+size), "")}, n)...)
	}
	addPaths(znode.ModePersistentSequential, 1100, 3800)
	fill(3800, func(size int) bool { return addPaths(znode.ModePersistentSequential, 1, size) })
	fill(3800, func(size int) bool { return addPaths(znode.ModeEphemeralSequential, 2, size) })
	r.admin.kill(member)
	for _, limits := range []string{"", "sessions 600"} {
		r.admin.put(namespaceRoot+"team", limits)
		for i := range 16 { // four such sessions are exactly the allowance
			r.open(access.Identity{User: "member", Pooled: i >= 8, IDs: []access.ID{{Scheme: "x509", Name: filler(262_144 - 566)}}})
		}
	}
}

// sharedKeys uses up the keys of the users outside namespaces.
func sharedKeys(r *run) {
	r.addSizedNodes("")
	r.admin.do(create(userRoot+"app", ""))
	for _, w := range []*writer{r.guest, r.admin, r.logIn("app")} {
		w.exhaustKeys("")
	}
}

// addSizedNodes creates a node for each power of two, with that many bytes and that name.
func (r *run) addSizedNodes(root string) {
	for size := 1; size <= 1<<19; size *= 2 {
		r.admin.do(create(fmt.Sprint(root, "/", size), filler(size)))
	}
}

// probeResults tries the writes whose results may still be retained at a limit.
func probeResults(root string, next func() *writer) {
	for _, size := range []int{4512, 4513} { // with their overhead, around the limit for small results
		next().do(set(root+"/8192", filler(size-len(root+"/8192"))))
		next().do(read(root + "/8192"))
	}
	claim, item := ephemeral(root+"/claim", ""), read(root+"/65536")
	for _, other := range []znode.Op{
		check(root + "/1"), withFlags(create(root+"/1", ""), znode.CreateIfAbsent), set(root+"/1", "x"), expiring(root+"/new", ""), remove(root + "/2"),
	} {
		next().do(claim, item, other)
		next().do(remove(claim.Path))
	}
	next().send(wire.Request{Kind: wire.Txn, Ops: []znode.Op{claim, item}, Else: []znode.Op{set(root+"/1", "x")}})
	next().do(ephemeral(root+"/"+filler(5000), ""))
}

func (w *writer) exhaustReplies() {
	var holders []*writer
	forgetful := func() *writer {
		holder := w.r.logIn("member")
		holder.forgetful = true
		holders = append(holders, holder)
		return holder
	}
	for range 10 {
		forgetful().do(read(team + "/524288"))
	}
	probeResults(team, func() *writer { return w })
	w.overZooKeeper().do(read(team + "/65536"))
	forgetful().each(slices.Repeat([]znode.Op{check(team)}, 18)...)
	forgetful().each(slices.Repeat([]znode.Op{read(team + "/32")}, 18)...)
	for size := 985; size > 945; size-- { // one such reply is about the size of a crowded window
		w.do(set(team+"/2048", filler(size)))
		forgetful().each(read(team+"/2048"), check(team))
	}
	for _, holder := range holders {
		w.r.admin.kill(holder)
	}
	w.r.restart()
	w.r.wait(604_000)
}

func (w *writer) exhaustKeys(root string) {
	keyed := func() *writer { return w.withKey(wire.Idempotency{Key: fmt.Sprint(w.r.next())}) }
	if w.r.level >= 9 || root == "" {
		fill(1<<19, func(size int) bool { return keyed().do(read(fmt.Sprint(root, "/", size))) })
	}
	probeResults(root, keyed)
	w.withKey(wire.Idempotency{Key: "claim", Operation: "take"}).do(set(root+"/1", "x"), read(root+"/65536"))
	if w.r.level >= 13 && (w == w.r.guest || w.who.User == "third") { // small writes take the rest
		for i := 0; i < 2000 && keyed().do(set(root+"/1", "x"), read(root+"/4096")); i++ {
		}
	}
}
