package replay

import (
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// foreignRecords are on both sides of each rule for the nodes of imports, take-overs and mirrors.
var foreignRecords = []znode.Record{
	{Path: "/", Created: 5, Data: []byte("root")}, {Path: "/", Kind: znode.Container}, {Path: "relative"}, {Path: "/coxswain"}, {Path: "/\x00"}, {Path: "/" + filler(32768)},
	{Path: "/absent/child"},
	{Path: "/a", Null: true}, {Path: "/a"}, {Path: "/a/b", Czxid: 3, Mzxid: 4, Pzxid: 5, Version: 1, ACL: access.Open()},
	{Path: "/b", ACL: allow(0, "other", "")}, {Path: "/c", Kind: 4}, {Path: "/d", Kind: znode.Ephemeral}, {Path: "/e", Owner: 7}, {Path: "/f", TTLMS: 1},
	{Path: "/g", Kind: znode.TTL}, {Path: "/h", Kind: znode.TTL, TTLMS: 1}, {Path: "/i", Kind: znode.TTL, TTLMS: 1<<40 - 1}, {Path: "/j", Kind: znode.TTL, TTLMS: 1 << 40},
	{Path: "/k", Version: -1}, {Path: "/l", Aversion: -1}, {Path: "/m", Created: -1}, {Path: "/n", Created: 1 << 61}, {Path: "/o", Created: 1<<61 + 1},
	{Path: "/p", Created: 1 << 60}, {Path: "/q", Created: 1<<60 + 1}, {Path: "/r", Czxid: 1, Mzxid: 1}, {Path: "/s", Czxid: 1, Pzxid: 1},
	{Path: "/t", Mzxid: 1}, {Path: "/u", Version: 1, MtimeMS: 1}, {Path: "/v", Version: 1}, {Path: "/w", Pzxid: 1 << 62},
	{Path: "/x", Kind: znode.Ephemeral, Owner: 7, Created: 1}, {Path: "/x", Kind: znode.Ephemeral, Owner: 7}, {Path: "/x/child"},
	{Path: "/y", Data: make([]byte, 3<<19+1)}, {Path: "/z", Kind: znode.Container},
}

func (w *writer) importPart(p wire.ImportPart) bool {
	return w.send(wire.Request{Kind: wire.Import, Import: p})
}

func imports(r *run) {
	part := wire.ImportPart{ID: 1, Zxid: 100}
	for i := range foreignRecords {
		part.Nodes = foreignRecords[i : i+1]
		if r.guest.importPart(part) {
			part.Part++
		}
	}
	r.wait(2000)
	r.reap("/h")
	part.Nodes, part.Last = []znode.Record{{Path: "/etcd"}, {Path: "/etcd/keys"}, {Path: "/etcd/keys/a", Pzxid: r.s.Zxid() + 1}}, true
	r.guest.importPart(part)
	r.reap("/h")
	for _, n := range []int{1000, 1001} {
		part.Nodes = make([]znode.Record, n)
		r.guest.importPart(part)
	}
	r.restart()
	for range 25 {
		r.reset()
		r.admin.put(accessRoot, mostly(r, "open", "required"))
		r.setLowDisk(r.oneIn(12))
		r.capacity = mostly(r, 0, 1, r.s.Footprint())
		for i := range uint64(4) {
			pick(r, r.admin, r.guest).importPart(wire.ImportPart{
				ID: mostly[uint64](r, 1, 0, 2), Part: mostly(r, i, 0, 1, 5), Last: r.oneIn(4),
				Zxid: mostly[znode.Zxid](r, 100, 1<<50, 1<<53, 1<<62, 1<<62+1), Nodes: []znode.Record{{Path: fmt.Sprint("/", i)}},
			})
			if r.oneIn(6) {
				r.admin.put(pick(r, "/other", userRoot+"u"), "")
			}
		}
	}
	r.reset()
	member := r.addTeam("")
	for _, revision := range []znode.Zxid{1, 100, 1 << 40, 1<<40 + 1, 1 << 61, 1<<61 + 1} {
		for _, w := range []*writer{member, r.guest, r.admin} {
			w.importPart(wire.ImportPart{Zxid: revision})
		}
	}
	r.reset()
	r.admin.do(create(accessRoot, "required"), create(userRoot+"app", "role app"), create(roleRoot+"app", "all /"))
	app, ahead := r.logIn("app"), r.listing(wire.MirrorStart, "/m")
	ahead.Batch.Fence = 1 << 53
	app.importPart(wire.ImportPart{Zxid: 100})
	app.mirror(ahead)
	for _, zxid := range []znode.Zxid{25_369_920_000_500, 1_800_000_000_005_000} { // the clock's own
		r.reset()
		r.admin.importPart(wire.ImportPart{ID: 1, Zxid: zxid})
	}
}

// restores starts new clusters from a state, with clocks that are right and wrong.
func restores(r *run) {
	for _, nowMS := range []int64{startMS + 1000, 0, 1 << 60} {
		r.reset()
		for _, w := range []*writer{r.guest, r.addTeam("")} {
			w.etcd(etcdTxn(grant(1, 10), putKey("leased", "", 1), putKey("kept", "", 0)))
		}
		for mode := range znode.Mode(7) {
			r.guest.do(withFlags(createAs(mode, fmt.Sprint("/modes/", int(mode)), ""), znode.CreateContainers))
		}
		for _, item := range queueItems {
			r.guest.do(create(item, ""))
		}
		r.guest.each(setACL("/q", access.Open()), expiring("/etcd/leases/0000000000000002", ""))
		r.admin.mirror(r.listing(wire.MirrorStart, "/standby", putDelta("/", "")))
		r.admin.mirror(r.mirrorCommand(wire.MirrorFreeze, "/frozen"))
		for _, gap := range []int64{100, 0, 1} {
			r.s.SkipCounters("/", gap)
			r.refound()
			r.header.TimeMS = nowMS
			r.openSessions()
		}
	}
}

func (r *run) refound() {
	// The recorded releases deleted the leases and their keys. A restore is not part of the log, so
	// this release need not do the same.
	tree, txn := r.s.Tree(), znode.Txn{Zxid: r.s.Zxid() + 1, Rules: feature.First.Rules()}
	var revoke []znode.Op
	tree.Walk("/", "", func(n *znode.Node) bool {
		if n.Kind() == znode.TTL && keyspace.IsLease(n.Path()) && r.s.Level() >= feature.Etcd {
			revoke = append(revoke, znode.Op{Kind: znode.OpDelete, Path: n.Path()})
		}
		return true
	})
	for i := range revoke {
		_, changes, _ := tree.Apply(txn, revoke[i:i+1], nil, nil) // a lease with children stays
		tree.EndLeases(txn.Zxid, changes)
	}
	if err := r.s.Refound(); err != nil {
		r.t.Fatal(err)
	}
	r.restart()
}

// takeOverAndBack is a complete migration from member 1 of three voters and an observer.
var takeOverAndBack = []migration.Command{
	{Op: migration.Begin}, {Op: migration.Follow, Member: 1}, {Op: migration.Copy},
	report(1, migration.Active), report(2, migration.Active), report(3, migration.Active), report(4, migration.Active),
	{Op: migration.Retire, Member: 3}, report(3, migration.Fenced), {Op: migration.Arm}, {Op: migration.Copy},
	{Op: migration.Retire, Member: 1}, report(2, migration.Idle), report(1, migration.Fenced), report(2, migration.Idle),
	{Op: migration.DeclareDead, Member: 4}, {Op: migration.Open}, report(2, migration.Fenced),
	{Op: migration.Freeze}, {Op: migration.Thaw}, {Op: migration.Freeze},
	{Op: migration.Stage, Member: 1}, {Op: migration.Stage, Member: 2}, {Op: migration.Stage, Member: 3}, {Op: migration.Release},
}

func report(member uint64, condition migration.Condition) migration.Command {
	return migration.Command{Op: migration.Report, Member: member, Condition: condition}
}

// migrations disturbs each step of a migration with other commands.
func migrations(r *run) {
	r.migrate(r.completed(takeOverAndBack[0]))
	if r.level < 8 {
		return
	}
	for disturbed := range takeOverAndBack {
		r.newCluster(r.level)
		r.beat()
		for i, c := range takeOverAndBack {
			r.migrate(r.completed(c))
			if c.Op == migration.Freeze {
				r.apply("expire", func(b *state.Batch) { b.Expire(7, session.Attempt(r.s.Migration().Freezes)) })
			}
			if i == disturbed {
				r.disturbMigration()
			}
		}
		r.refound()
		r.beat()
	}
	r.newCluster(r.level)
	for _, c := range takeOverAndBack[:3] { // without a lease
		r.migrate(r.completed(c))
	}
	r.beat()
	for i := range foreignRecords {
		c := r.completed(migration.Command{Op: migration.Copy})
		c.Nodes = foreignRecords[i : i+1]
		r.migrate(c)
	}
	for _, node := range []znode.Record{{Path: "/a", Czxid: 1, Mzxid: 1, Pzxid: 1}, {Path: "/z"}} { // replaced since
		c := r.completed(migration.Command{Op: migration.Copy})
		c.Nodes = []znode.Record{{Path: node.Path + "/child"}, node}
		r.migrate(c)
	}
	r.setLowDisk(true)
	for nodes := range 2 {
		c := r.completed(migration.Command{Op: migration.Copy})
		c.Nodes = c.Nodes[:nodes]
		r.migrate(c)
	}
	r.setLowDisk(false)
	colliding := r.completed(migration.Command{Op: migration.Copy}) // with the first new session
	colliding.Sessions = []migration.Session{{ID: session.ID(r.s.FirstZxid(r.header.TimeMS+15) + 1), TimeoutMS: 1000}, {TimeoutMS: 1000}}
	r.migrate(colliding)
	for _, c := range takeOverAndBack[3:17] {
		r.migrate(r.completed(c))
	}
	r.restart()
	r.open(access.Identity{})
	r.migrate(r.completed(migration.Command{Op: migration.DeclareDead, Member: 2}))
	r.migrate(r.completed(migration.Command{Op: migration.DeclareDead, Member: 3}))
	r.migrate(r.completed(migration.Command{Op: migration.Freeze}))
}

// completed returns c with the fields that fit the current state.
func (r *run) completed(c migration.Command) migration.Command {
	m := r.s.Migration()
	c.ID, c.Version, c.Follower, c.Number = r.next(), m.Version, m.Follower, m.Freezes
	switch c.Op {
	case migration.Begin:
		c.Members = []migration.Member{{ID: 1, Voter: true}, {ID: 2, Voter: true}, {ID: 3, Voter: true}, {ID: 4}}
	case migration.Copy:
		c.Number, c.Zxid, c.CaughtUpMS = m.Parts, 100, r.header.TimeMS
		c.Deleted = []string{pick(r, "/", "/held", "/absent")}
		c.Nodes = []znode.Record{{Path: "/held", Kind: znode.Ephemeral, Owner: pick[uint64](r, 7, 8)}}
		c.Sessions = []migration.Session{{ID: 7, TimeoutMS: pick[int64](r, 1, 600_001)}, {ID: 8, TimeoutMS: pick[int64](r, 0, 5000)}}
	}
	return c
}

func (r *run) migrate(c migration.Command) {
	r.apply(fmt.Sprint("migration command ", c.Op), func(b *state.Batch) { b.Migrate(&c) })
}

func (r *run) disturbMigration() {
	adopted := &writer{r: r, id: 7}
	r.apply("client commands", func(b *state.Batch) {
		b.Open(r.next(), session.Secret{}, 1000, "", nil)
		b.Attach(adopted.id, session.ZooKeeperSecret(adopted.id), 2, &adopted.who, "address")
		b.Attach(adopted.id, session.ZooKeeperSecret(adopted.id), 2, &adopted.who, "renamed")
		b.Identify(adopted.id, 2, 1, &access.Identity{User: "a"})
	})
	adopted.do(create("/written", ""))
	adopted.etcd(putKey("a", "", 0))
	r.wait(1000)
	r.apply("watching", func(b *state.Batch) { b.Watching("/held") })
	r.migrate(migration.Command{Op: migration.Stage, Member: 1, Version: r.s.Migration().Version, Number: 9})
	for range 16 {
		c := report(uint64(r.random.IntN(5)), pick(r, migration.Unknown, migration.Active, migration.Idle, migration.Fenced))
		c.Op = mostly(r, migration.Op(r.random.IntN(17)), migration.Copy)
		if c.Op == migration.Abort && !r.oneIn(4) {
			continue
		}
		c = r.completed(c)
		c.Version, c.Follower, c.Number = mostly(r, c.Version, 0), mostly(r, c.Follower, 0), mostly(r, c.Number, 9)
		c.Zxid, c.CaughtUpMS, c.Epoch = pick(r, c.Zxid, c.Zxid, 99, 1<<62+1), pick(r, c.CaughtUpMS, 0), mostly[uint64](r, 0, 1)
		r.capacity = pick(r, 0, r.s.Footprint(), 1)
		r.migrate(c)
	}
	r.capacity = 0
}
