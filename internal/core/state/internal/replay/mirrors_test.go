package replay

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// restoredCluster was restored from a backup of otherCluster.
var otherCluster, restoredCluster = wire.Cluster{2}, wire.Cluster{0: 2, 15: 1}

func putDelta(path, data string) znode.Delta {
	return znode.Delta{Op: znode.DeltaPut, Record: znode.Record{Path: path, Data: []byte(data)}}
}

func (w *writer) mirror(c wire.MirrorCommand) bool {
	return w.send(wire.Request{Kind: wire.Mirror, Mirror: &c})
}

func (r *run) mirrorAt(root string) wire.MirrorState {
	for _, m := range r.s.Mirrors() {
		if m.Path == root {
			return m
		}
	}
	return wire.MirrorState{}
}

// mirrorCommand returns a command that fits the current record at root.
func (r *run) mirrorCommand(action wire.MirrorAction, root string) wire.MirrorCommand {
	m := r.mirrorAt(root)
	c := wire.MirrorCommand{Action: action, Path: root, RequestedMS: r.header.TimeMS, Batch: wire.MirrorBatch{
		Source: otherCluster, Path: "/source", From: m.Checkpoint, To: wire.Checkpoint{Zxid: m.Checkpoint.Zxid + 1}, Current: true, Level: uint64(r.level),
	}}
	switch action {
	case wire.MirrorStart, wire.MirrorReset:
		c.Batch.From = wire.Checkpoint{Next: "/"}
	case wire.MirrorFreeze, wire.MirrorThaw, wire.MirrorSupersede:
		c.Settled, c.WaitMS = m.Settled, 10_000
		c.Successor = wire.Successor{Cluster: otherCluster, Path: "/source", Address: "successor", Zxid: 5}
	}
	return c
}

// listing returns a command whose batch lists the whole subtree.
func (r *run) listing(action wire.MirrorAction, root string, deltas ...znode.Delta) wire.MirrorCommand {
	c := r.mirrorCommand(action, root)
	c.Batch.Listed, c.Batch.Deltas = "/", deltas
	return c
}

// mirrors mixes all mirror commands with direct writes.
func mirrors(r *run) {
	for range 30 {
		r.reset()
		root := pick(r, "/m", "/m", "/", "/deep/m", team)
		r.admin.do(create(userRoot+"app", "role app"), create(roleRoot+"app", fmt.Sprint(access.Admin|access.Perms(r.random.IntN(16)), " /")))
		other := r.logIn("app")
		if root == team {
			other = r.addTeam("")
		}
		r.admin.put(accessRoot, pick(r, "open", "required"))
		r.setQuota(root, mostly(r, "", "nodes 2 hard"))
		below := strings.TrimSuffix(root, "/")
		for range 40 {
			w := pick(r, r.admin, r.admin, other, mostly(r, other, r.guest))
			w.mirror(r.randomMirrorCommand(root))
			if r.oneIn(3) {
				w.withKey(mostly(r, wire.Idempotency{}, wire.Idempotency{Key: "k"})).randomWrite(below+"/a", below+"/a/b", below+"/c", "/outside")
			}
		}
		r.restart()
		r.beat()
		if r.level < 9 {
			return
		}
	}
}

func (r *run) randomMirrorCommand(root string) wire.MirrorCommand {
	m := r.mirrorAt(root)
	action := wire.MirrorAction(1 + r.random.IntN(14))
	if m.Phase == wire.MirrorStandby && !r.oneIn(3) {
		action = mostly(r, wire.MirrorApply, wire.MirrorShrink)
	}
	c := r.mirrorCommand(action, root)
	c.Force, c.KeepVersions, c.Problem = r.oneIn(2), r.oneIn(2), pick(r, "", "problem")
	c.Failover = r.level >= 16 && c.Problem == ""
	c.SequenceGap = mostly(r, pick[int64](r, 0, 1_000_000_000), -1, 1_000_000_001)
	c.Settled, c.RequestedMS = mostly(r, c.Settled, m.Settled, 1), mostly(r, c.RequestedMS, -1, math.MaxInt64)
	b := &c.Batch
	b.Listed, b.To.Next, b.Current = pick(r, "", "/", "/a/b"), mostly(r, "", "/c"), !r.oneIn(4)
	b.Level = mostly(r, b.Level, 0)
	if r.oneIn(4) {
		b.Source, b.Path, b.From.Zxid = mostly(r, b.Source, restoredCluster), mostly(r, b.Path, "/other"), mostly(r, b.From.Zxid, 999)
	}
	for _, path := range []string{"/", "/a", "/a/b", "/c"} {
		d := putDelta(path, pick(r, "1", "1", "22"))
		d.Op, d.Kind = mostly(r, d.Op, znode.DeltaDelete, znode.DeltaCount), mostly(r, d.Kind, znode.Container, znode.TTL)
		d.Version, d.Aversion, d.Created = mostly[int64](r, 0, 1), mostly[int64](r, 0, 1), mostly[int64](r, 0, 5)
		d.CtimeMS, d.MtimeMS, d.Null, d.ACL = mostly[int64](r, 0, 1), mostly[int64](r, 0, 1), r.oneIn(16), mostly(r, nil, access.Open())
		if d.Kind == znode.TTL {
			d.TTLMS = 1000
		}
		if !r.oneIn(8) {
			b.Deltas = append(b.Deltas, d)
		}
	}
	return c
}

// mirrorRefusals covers what the random commands do not: invalid batches, limits and carried keys.
func mirrorRefusals(r *run) {
	member, top := r.addTeam(""), putDelta("/", "")
	try := func(w *writer, root string, change func(*wire.MirrorBatch)) {
		c := r.listing(wire.MirrorReset, root, top)
		change(&c.Batch)
		w.mirror(c)
	}
	for _, record := range foreignRecords {
		try(r.admin, "/m", func(b *wire.MirrorBatch) {
			b.Deltas = append(b.Deltas, znode.Delta{Op: znode.DeltaPut, Record: record})
		})
	}
	for _, change := range []func(*wire.MirrorBatch){
		func(b *wire.MirrorBatch) { b.Source = wire.Cluster(thisCluster) },
		func(b *wire.MirrorBatch) { b.Upstream = []wire.Cluster{wire.Cluster(thisCluster)} },
		func(b *wire.MirrorBatch) { b.Upstream = make([]wire.Cluster, 17) },
		func(b *wire.MirrorBatch) { b.Path = "relative" },
		func(b *wire.MirrorBatch) { b.Deltas[0].Op = znode.DeltaStamp },
		func(b *wire.MirrorBatch) { b.Deltas[0].Op = 0 },
		func(b *wire.MirrorBatch) { b.Deltas[0].Private = true },
		func(b *wire.MirrorBatch) { b.Deltas[0].Namespaced = true },
		func(b *wire.MirrorBatch) { b.Deltas[0].ACL = allow(access.Read, "user", "app") },
	} {
		try(r.admin, "/m", change)
		try(member, team+"/m", change)
	}
	r.admin.importPart(wire.ImportPart{ID: 1})
	r.admin.do(create("/private/a", ""), setACL("/private/a", access.Creator()))
	for _, root := range []string{"relative", "/m/inner", "/", "/private"} {
		r.guest.mirror(r.listing(wire.MirrorReset, root, top))
		r.guest.mirror(r.mirrorCommand(wire.MirrorFreeze, root))
	}
	r.guest.do(ephemeral("/replaced/held", ""))
	r.admin.mirror(r.mirrorCommand(wire.MirrorReset, "/replaced"))
	r.guest.each(remove("/replaced/held"), ephemeral("/m-held", ""))
	r.admin.mirror(r.listing(wire.MirrorStart, "/m-held/a/b", top))
	r.admin.mirror(r.listing(wire.MirrorStart, "/m-held/a", top))
	r.admin.mirror(r.mirrorCommand(wire.MirrorFreeze, "/m-held"))
	r.guest.attach(r.guest.who)
	r.admin.attach(r.admin.who)
	r.guest.do(check("/m"), create("/m/new", ""))
	r.admin.mirror(r.listing(wire.MirrorStart, "/etcd/other", top))
	r.admin.mirror(r.listing(wire.MirrorReset, "/m", top))
	for _, perms := range []access.Perms{access.Write, access.Read} {
		child := putDelta("/child", "")
		child.ACL = allow(perms, "world", "anyone")
		r.guest.mirror(r.listing(wire.MirrorApply, "/m", top, child))
	}
	for i := range 65 {
		r.admin.mirror(r.listing(wire.MirrorStart, fmt.Sprint("/many/", i), top))
	}
	for i := range 9 {
		member.mirror(r.listing(wire.MirrorStart, fmt.Sprint(team, "/", i), top))
	}
	for _, fence := range []znode.Zxid{1, 1<<53 - 1, 1 << 53, 1 << 56, 1<<56 + 1, 1 << 61, 1<<61 + 1} {
		r.reset()
		for _, w := range []*writer{r.addTeam(""), r.guest, r.admin} {
			root := map[string]string{"member": team}[w.who.User] + "/m"
			try(w, root, func(b *wire.MirrorBatch) { b.Fence = fence })
			w.mirror(r.mirrorCommand(wire.MirrorPromote, root))
			w.etcd(kv.Op{Kind: kv.Compact, Revision: 1})
			r.guest.etcd(kv.Op{Kind: kv.Compact, Revision: 1})
		}
		r.admin.importPart(wire.ImportPart{ID: 1})
	}
	r.reset()
	r.admin.mirror(r.listing(wire.MirrorStart, "/", top, putDelta("/coxswain", "")))
	r.admin.mirror(r.listing(wire.MirrorStart, "/", top))
	r.admin.do(create(namespaceRoot+"team", ""), create(team+"/child", ""))
	r.admin.do(create(namespaceRoot+"team", ""), create(team, ""), create("/namespaces/plain", ""))
	r.admin.mirror(r.listing(wire.MirrorApply, "/", top))
	r.admin.mirror(r.listing(wire.MirrorApply, "/", top, znode.Delta{Op: znode.DeltaPut, Record: znode.Record{Path: "/namespaces", Kind: znode.Container}}))
	for range 2 {
		for _, action := range []wire.MirrorAction{wire.MirrorReset, wire.MirrorPromote, wire.MirrorForget, wire.MirrorStart} {
			r.admin.mirror(r.listing(action, "/", top))
		}
	}
	r.carryKeys()
}

// carryKeys retries writes after a mirror has replaced their nodes, and in their promoted standby.
func (r *run) carryKeys() {
	write := func(sequence uint64, path string) {
		r.guest.withKey(wire.Idempotency{Key: "plain"}).do(create(path, ""))
		r.guest.withKey(wire.Idempotency{Key: "sequenced", Sequence: sequence}).do(create(path, ""))
	}
	r.reset()
	write(2, "/m/a")
	r.guest.withKey(wire.Idempotency{Key: "no path"}).do()
	r.guest.do(create("/later", ""))
	keys := r.s.MirrorKeys("/m", 0, r.s.Zxid())
	for _, retried := range []string{"/m/a", "/m/a", "/outside"} {
		c := r.listing(wire.MirrorReset, "/m", putDelta("/", ""), putDelta("/q", ""), putDelta("/q/items", ""), putDelta("/q/other", ""))
		for _, item := range queueItems {
			c.Batch.Deltas = append(c.Batch.Deltas, putDelta(item, ""))
		}
		c.Batch.Keys = slices.Concat(keys, keys)
		r.admin.mirror(c)
		c = r.mirrorCommand(wire.MirrorPromote, "/m")
		c.SequenceGap = 100
		r.admin.mirror(c)
		r.restart()
		r.guest.withKey(wire.Idempotency{Key: "plain"}).do()
		for sequence := range uint64(3) {
			write(sequence+1, retried)
		}
		r.wait(601_000)
		r.reset()
	}
}

// switchOvers covers the holders in a source, and the stamps that its successor gets.
func switchOvers(r *run) {
	for range 80 {
		r.reset()
		member := r.addTeam("")
		root, holder := pick(r, "/", "/etcd", "/etcd/keys", team), pick(r, r.guest, r.admin, member)
		if root == team {
			r.admin.do(create(userRoot+"colleague", "role team"))
			holder = pick(r, r.admin, r.logIn("colleague"))
		}
		held := strings.TrimSuffix(root, "/") + "/held"
		holder.do(ephemeral(held, ""))
		r.guest.etcd(etcdTxn(grant(1, pick[int64](r, 10, 11)), putKey("leased", "", pick[int64](r, 0, 1))))
		for _, action := range []wire.MirrorAction{wire.MirrorFreeze, wire.MirrorSupersede, pick(r, wire.MirrorReset, wire.MirrorPromote, wire.MirrorThaw)} {
			c := r.mirrorCommand(action, root)
			c.Force, c.WaitMS, c.Settled = r.oneIn(2), pick[int64](r, 9999, 10_000), mostly(r, r.mirrorAt(root).Settled, 0)
			c.Successor.Cluster = mostly(r, c.Successor.Cluster, wire.Cluster{}, wire.Cluster(thisCluster))
			c.Successor.Path, c.Successor.Address = mostly(r, "/source", "relative"), mostly(r, "successor", filler(201))
			pick(r, r.admin, r.admin, member, r.guest).mirror(c)
			holder.attach(holder.who)
			member.attach(member.who)
			r.apply("attach with a wrong secret", func(b *state.Batch) { b.Attach(holder.id, session.Secret{}, 9, &holder.who, "") })
			r.guest.do(read(pick(r, held, held+"/")))
			holder.do(pick(r, remove(held), read(held), set(held, ""), read(accessRoot)))
			r.guest.etcd(pick(r, kv.Op{Kind: kv.Revoke, Lease: 1}, kv.Op{Kind: kv.Renew, Lease: 1}, etcdTxn()))
		}
	}
	for range 120 {
		r.promoteWithStamps()
	}
	r.reset()
	deltas := []znode.Delta{putDelta("/", "")}
	for i := range 10_000 { // more than one step promotes
		deltas = append(deltas, putDelta(fmt.Sprintf("/%05d", i), ""))
	}
	r.admin.mirror(r.listing(wire.MirrorStart, "/m", deltas...))
	for range 2 {
		r.admin.mirror(r.mirrorCommand(wire.MirrorPromote, "/m"))
		r.guest.do(set("/m", ""))
		stamped := r.mirrorCommand(wire.MirrorPromote, "/m")
		stamped.Settled, stamped.Order, stamped.Batch.From.Next = r.mirrorAt("/m").Settled, 1, "/"
		r.admin.mirror(stamped)
	}
}

func (r *run) promoteWithStamps() {
	r.reset()
	lease := putDelta("/lease", "")
	lease.Kind, lease.TTLMS = znode.TTL, 1000
	r.admin.mirror(r.listing(wire.MirrorStart, "/m", putDelta("/", ""), lease))
	r.wait(3000)
	r.reap("/m/lease")
	for _, part := range [][2]string{{"/", "/lease"}, {pick(r, "/", "/lease", "/lease"), ""}} {
		c := r.mirrorCommand(wire.MirrorPromote, "/m")
		c.Settled, c.Order = mostly(r, r.mirrorAt("/m").Settled, 0), pick[uint64](r, 1, 1, 2)
		c.Batch.From.Next, c.Batch.To.Next, c.Batch.Fence = part[0], part[1], mostly[znode.Zxid](r, 6, 5, 7)
		c.Batch.Deltas = []znode.Delta{{Op: mostly(r, znode.DeltaStamp, znode.DeltaCount), AgeMS: pick[int64](r, -1, 400, 2000), Record: znode.Record{
			Path: mostly(r, part[0], "relative"), Czxid: mostly[znode.Zxid](r, 2, 0, 3), Mzxid: 2, Pzxid: 6,
		}}}
		r.admin.mirror(c)
	}
}

// mirroredUsers changes the users of a standby that copies them.
func mirroredUsers(r *run) {
	token := access.UserRecord{Tokens: []access.Token{{Name: "t", EndMS: 2 * startMS}}}.String()
	var grants strings.Builder
	for i := range 410 { // five rights each
		fmt.Fprintln(&grants, "all", fmt.Sprint("/", i))
	}
	r.admin.do(create(userRoot+"app", token+password("m=8,t=1,p=1")+"\nrole a\n\nrole b"), create(userRoot+"other", ""),
		create(roleRoot+"a", "rw /a\nr /"+filler(300)), create(roleRoot+"large", grants.String()))
	operator := r.open(r.admin.who)
	r.admin.mirror(r.listing(wire.MirrorStart, "/first"))
	for _, root := range []string{"/m", "/second"} {
		r.admin.mirror(r.listing(wire.MirrorStart, root, putDelta("/", "")))
		r.guest.mirror(r.mirrorCommand(wire.MirrorClaimAccess, root))
		r.admin.mirror(r.mirrorCommand(wire.MirrorClaimAccess, root))
	}
	r.logIn("app").send(wire.Request{Kind: wire.RotateToken, Rotation: wire.Rotation{Name: "t", LifetimeMS: 1}})
	r.admin.do(create(userRoot+"first", ""))
	operator.each(
		remove(userRoot+"first"), removeTree(accessRoot),
		create(userRoot+"new", ""), set(userRoot+"app", "role c"), set(userRoot+"app", "role a"), set(roleRoot+"a", "r /a"), remove(userRoot+"other"),
		create(quotaRoot+"%2F", ""), create(accessRoot+"/namespaces", ""), set(accessRoot, "open"),
	)
	r.admin.do(create(userRoot+"other", ""))
	operator.do(remove(userRoot + "other"))
	for _, w := range []*writer{r.guest, r.admin, r.admin} {
		c := r.mirrorCommand(wire.MirrorConfirm, "/m")
		c.Problem = "user first"
		w.mirror(c)
	}
	for range 64 { // these displace the first mirror's session
		r.admin.put(userRoot+"copied", "role "+fmt.Sprint(r.next()))
		r.open(r.admin.who).mirror(r.mirrorCommand(wire.MirrorReport, "/m"))
	}
	r.admin.put(userRoot+"copied", "role last")
	operator.each(set(roleRoot+"large", "all /0\nrw /1"), set(roleRoot+"large", "all /0\nr /1"), set(accessRoot, "required"))
	r.restart()
	for _, source := range []wire.Cluster{restoredCluster, {3}} {
		c := r.listing(wire.MirrorReset, "/m")
		c.Batch.Source = source
		r.admin.mirror(c)
	}
}

// largeBatches covers the limits on a batch, and on the keys that a standby keeps.
func largeBatches(r *run) {
	r.admin.mirror(r.listing(wire.MirrorStart, "/m", make([]znode.Delta, 50_001)...))
	for batch, keys := range []int{16_385, 16_384, 16_384, 16_384, 16_384, 1} {
		c := r.listing(wire.MirrorReset, "/m")
		for i := range keys {
			c.Batch.Keys = append(c.Batch.Keys, wire.MirrorKey{Hash: [16]byte{byte(batch), byte(i >> 8), byte(i)}})
		}
		r.admin.mirror(c)
	}
}
