package state

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var teamSeeds = flag.Uint64("teams.seeds", 2, "number of seeds for the greedy team")

// The quota of each team. It is the largest one with the minimum allowance.
const (
	teamBytes = 16 << 20
	teamNodes = 2000
	teamUsers = 12

	// teamMemoryMax is the bound that docs/limits.md states.
	teamMemoryMax = 4*teamBytes + teamNodes*4<<10
)

// newTeams returns a cluster with the namespaces ads and pay, whose users are ads0, ads1 and so on.
func newTeams(t *testing.T, level Level) *cluster {
	c := &cluster{replica: newReplicaAt(t, level), seqs: map[session.ID]session.Seq{}}
	c.admin = c.openAs(access.Identity{User: "root", Super: true})
	c.must(made(access.Root, access.Required))
	for _, team := range []string{"ads", "pay"} {
		root := access.NamespacePath(team)
		quota := access.Quota{Nodes: access.Limit{Hard: teamNodes}, Bytes: access.Limit{Hard: teamBytes}}
		c.must(made(access.NamespaceRoot+"/"+team, ""), made(root, ""), made(access.QuotaNode(root), quota.String()),
			made(access.RoleRoot+"/"+team, access.Grant{Perms: access.All, Pattern: root}.String()),
			made(root+"/big", strings.Repeat("x", 900<<10)))
		for i := range teamUsers {
			c.setRole(fmt.Sprint(team, i), team)
		}
	}
	return c
}

func (c *cluster) setRole(user, role string) {
	path := access.UserRoot + "/" + user
	op := made(path, access.UserRecord{Roles: []string{role}}.String())
	if c.s.tree.Get(path) != nil {
		op.Kind, op.Flags = znode.OpSet, 0
	}
	c.must(op)
}

// effect applies one command and returns its first effect of a kind.
func (c *cluster) effect(kind EffectKind, fill func(*Batch)) Effect {
	c.s.Begin(c.entry(fill))
	effects := c.s.Step()
	return effects[slices.IndexFunc(effects, func(e Effect) bool { return e.Kind == kind })]
}

// tryOpen returns 0 if the session is refused.
func (c *cluster) tryOpen(who access.Identity) session.ID {
	c.opens++
	return c.effect(Opened, func(b *Batch) {
		b.Open(c.opens, session.Secret{1}, session.MaxTimeoutMS, strings.Repeat("n", session.NameBytesMax), &who)
	}).Session
}

// try applies a session's next write, which acknowledges the earlier ones only if ack is set.
func (c *cluster) try(id session.ID, ack bool, req wire.Request) wire.Code {
	info, _ := c.s.sessions.Get(id)
	if req.Xid, req.Seq = 1, info.Last+1; ack {
		req.Ack = info.Last
	}
	return wire.OutcomeCode(c.effect(Replied, func(b *Batch) { b.Write(id, 0, wire.CodeOK, wire.AppendRequest(nil, &req)[4:]) }).Reply)
}

func multi(key string, ops ...znode.Op) wire.Request {
	return wire.Request{Kind: wire.Multi, Ops: ops, Idempotency: wire.Idempotency{Key: key}}
}

func largeACL(id, entries, nameBytes int) (list access.List) {
	for i := range entries {
		name := fmt.Sprint(id, "-", i, strings.Repeat("x", nameBytes))
		list = append(list, access.Entry{Perms: access.Read, ID: access.ID{Scheme: access.SASL, Name: name}})
	}
	return list
}

// greedyTeam sends arbitrary requests as team ads, straight to the log, and ignores rejections.
type greedyTeam struct {
	*cluster
	rng      *rand.Rand
	sessions []session.ID
	paths    []string
	serial   int
	hoards   bool // does not acknowledge its replies
}

func (g *greedyTeam) step() {
	const root = "/namespaces/ads"
	pick := func(values ...int) int { return values[g.rng.IntN(len(values))] }
	who := access.Identity{User: fmt.Sprint("ads", g.rng.IntN(teamUsers))}
	if g.serial++; len(g.sessions) == 0 || g.rng.IntN(10) == 0 {
		for _, e := range largeACL(g.serial, pick(0, 0, 0, 0, 0, 10), 900) {
			who.IDs = append(who.IDs, e.ID)
		}
		for range pick(1, 1, 20) {
			if id := g.tryOpen(who); id != 0 {
				g.sessions = append(g.sessions, id)
			}
		}
		return
	}
	i := g.rng.IntN(len(g.sessions))
	id, old := g.sessions[i], g.paths[g.rng.IntN(len(g.paths))]
	fresh := fmt.Sprint(root, "/", g.serial, strings.Repeat("p", pick(0, 200, 4000)))
	acl := func() access.List { return largeACL(g.serial, pick(1, 60, 60), pick(0, 990, 990)) }
	read := znode.Op{Kind: znode.OpRead, Path: root + "/big"}
	var op znode.Op
	switch g.rng.IntN(12) {
	case 0, 1:
		mode := znode.Mode(pick(int(znode.ModePersistent), int(znode.ModeEphemeral), int(znode.ModeContainer)))
		op = znode.Op{Kind: znode.OpCreate, Path: fresh, Mode: mode, ACL: acl(), Data: make([]byte, pick(0, 100, 200<<10))}
	case 2:
		op = znode.Op{Kind: znode.OpSet, Path: old, Data: make([]byte, pick(0, 100, 200<<10))}
	case 3:
		op = znode.Op{Kind: znode.OpCreate, Path: fresh, ACL: largeACL(g.serial, 60, 990)}
	case 4:
		op = znode.Op{Kind: znode.OpSetACL, Path: old, ACL: acl()}
	case 5:
		op = znode.Op{Kind: znode.OpKind(pick(int(znode.OpCopyTree), int(znode.OpMoveTree))), Path: old, To: fresh}
	case 6:
		op = znode.Op{Kind: znode.OpKind(pick(int(znode.OpDelete), int(znode.OpDeleteTree), int(znode.OpIncr))), Path: old}
	case 7:
		op = znode.Op{Kind: znode.OpCheck, Path: fresh} // a failure repeats the path
	case 8:
		g.try(id, true, multi("", read))
		g.try(id, false, wire.Request{Kind: wire.CloseSession})
		g.sessions = slices.Delete(g.sessions, i, i+1)
		return
	default:
		op = read
	}
	key := ""
	if g.rng.IntN(2) == 0 {
		key = fmt.Sprint(g.serial)
	}
	if g.try(id, false, multi(key, op)); g.s.tree.Get(fresh) != nil {
		g.paths = append(g.paths, fresh)
	}
	if !g.hoards {
		g.try(id, true, multi(""))
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestGreedyTeamStaysWithinItsMemoryAndRefusesNobody(t *testing.T) {
	testkit.SkipSlow(t)
	for seed := range *teamSeeds {
		c := newTeams(t, LevelNewest)
		g := greedyTeam{cluster: c, rng: rand.New(rand.NewPCG(seed, 0)), paths: []string{"/namespaces/ads/absent"}}
		heap, footprint := liveHeap(), c.s.Footprint()
		var peak, estimate int64
		for round := range 4 {
			ended := c.quietTeamWorks(round)
			g.hoards = round == 3
			for range 300 {
				g.step()
			}
			if _, known := c.s.sessions.Outcomes(ended, session.Secret{1}, 1, func(session.Seq, []byte) bool { return true }); !known {
				t.Errorf("seed %d: the quiet team lost the outcomes of an ended session", seed)
			}
			if used := liveHeap() - heap; used > peak {
				peak, estimate = used, c.s.Footprint()-footprint
			}
			if used, most := c.s.tree.ACLFootprint(), 2*c.s.Allowance("ads")+c.s.tree.Len()<<10; used > most {
				t.Errorf("seed %d: ACLs take %d bytes, the bound is %d", seed, used, most)
			}
			c.checkLedger()
		}
		c.quietTeamWorks(-1)
		t.Logf("seed %d: %.1f MiB of heap, %.1f times the quota; estimated %.1f MiB", seed, float64(peak)/(1<<20), float64(peak)/teamBytes, float64(estimate)/(1<<20))
		if peak > teamMemoryMax || peak > estimate*5/4 || estimate > peak*5/4 {
			t.Errorf("seed %d: %d bytes of heap and %d estimated, the bound is %d", seed, peak, estimate, teamMemoryMax)
		}
		for h, used := range c.s.ledger.namespaces["ads"] {
			// The lower bound checks the generator. The last reply may overshoot the limit.
			if limit := c.s.account("ads0", holding(h)).limit; used < limit/2 || used > limit+znode.MaxDataBytes {
				t.Errorf("seed %d: holding %d has %d bytes, its limit is %d", seed, h, used, limit)
			}
		}
		before := c.s
		c.load(c.save()) // compares digests
		if !maps.Equal(c.s.ledger.namespaces, before.ledger.namespaces) || c.s.Footprint() != before.Footprint() ||
			c.s.tree.Quota("/namespaces/ads") != before.tree.Quota("/namespaces/ads") {
			t.Errorf("seed %d: a restored replica has the accounts %v, want %v", seed, c.s.ledger, before.ledger)
		}
	}
}

// quietTeamWorks uses every kind of memory as team pay. It returns a session that left a tombstone.
func (c *cluster) quietTeamWorks(round int) session.ID {
	c.t.Helper()
	id := c.tryOpen(access.Identity{User: "pay0"})
	if id == 0 {
		c.t.Fatalf("round %d: the quiet team's session was refused", round)
	}
	lock := fmt.Sprint("/namespaces/pay/", round, strings.Repeat("p", 1000))
	for i, op := range []znode.Op{
		{Kind: znode.OpCreate, Path: lock, Mode: znode.ModeEphemeral, ACL: largeACL(round, 5, 100)},
		{Kind: znode.OpSet, Path: lock, Data: make([]byte, 20<<10)},
		{Kind: znode.OpRead, Path: lock},
		{Kind: znode.OpDelete, Path: lock},
	} {
		key := fmt.Sprint(round, "/", i)
		if refusal, code := c.s.KeyRefusal("pay0", key), c.try(id, false, multi(key, op)); refusal != "" || code != wire.CodeOK {
			c.t.Errorf("round %d: the quiet team's %v was refused: %v %s", round, op.Kind, code, refusal)
		}
	}
	c.try(id, false, wire.Request{Kind: wire.CloseSession})
	return id
}

// checkLedger compares the ledger with a new count.
func (c *cluster) checkLedger() {
	c.t.Helper()
	got := c.s.ledger
	if c.s.recount(); !maps.Equal(got.users, c.s.ledger.users) || !maps.Equal(got.namespaces, c.s.ledger.namespaces) || got.total != c.s.ledger.total {
		c.t.Fatalf("the ledger is\n%v, want\n%v", got, c.s.ledger)
	}
}

func TestLedgerFollowsUsersAndSessions(t *testing.T) {
	c := newTeams(t, LevelNewest)
	id := c.tryOpen(access.Identity{User: "ads0"})
	c.try(id, false, multi("k", znode.Op{Kind: znode.OpRead, Path: "/namespaces/ads/big"}))
	for _, step := range []func(){
		func() { c.setRole("ads0", "pay") },
		func() { c.do(func(b *Batch) { b.Identify(id, 1, 2, &access.Identity{User: "ads1"}) }) },
		func() { c.try(id, false, multi("", znode.Op{Kind: znode.OpRead, Path: "/namespaces/ads/big"})) },
		func() {
			c.do(func(b *Batch) { b.Attach(id, session.Secret{1}, 2, &access.Identity{User: "ads0"}, "") })
		},
		func() { c.pass(2 * (session.MaxTimeoutMS + session.TombstoneKeepMS)) },
	} {
		before := maps.Clone(c.s.ledger.namespaces)
		if step(); maps.Equal(before, c.s.ledger.namespaces) {
			t.Errorf("the charges remain %v", before)
		}
		c.checkLedger()
	}
	if len(c.s.ledger.users) > 0 {
		t.Errorf("%v remain after everything has expired", c.s.ledger.users)
	}
}

func TestQuotaShowsWhenTheBusiestUserIsThrottled(t *testing.T) {
	const step = 1 << 10
	c := newTeams(t, LevelNewest)
	shown := func() znode.QuotaUse {
		quotas := c.s.tree.Quotas("/namespaces/ads")
		c.s.AddOverhead(quotas)
		return quotas[len(quotas)-1]
	}
	c.s.charge("pay0", heldKeys, shown().Keys.Limit) // another namespace does not count
	for others := range teamUsers - 1 {
		var used int64
		for c.s.KeyRefusal("ads0", "k") == "" {
			c.s.charge("ads0", heldKeys, step)
			used += step
		}
		q := shown()
		if share := keyShare(q.Keys.Limit, q.Keys.Used-used); used < share-step || used > share+step {
			t.Errorf("beside %d others, the user is throttled at %d bytes and its share is %d", others, used, share)
		}
		if q.UserKeys.Used < used || q.UserKeys.Used > q.Keys.Used || q.UserKeys.Used < q.UserKeys.Limit-step {
			t.Errorf("beside %d others, a user with %d bytes is throttled and the quota shows %+v", others, used, q.UserKeys)
		}
		c.s.charge("ads0", heldKeys, -used)
		c.s.charge(fmt.Sprint("ads", others+1), heldKeys, q.Keys.Limit/11)
	}
}

func TestKeyedReleasesPassWhenTheTeamsKeysAreExhausted(t *testing.T) {
	c := newTeams(t, LevelNewest)
	c.must(made("/namespaces/ads/lock", ""))
	var id session.ID
	for _, op := range []znode.Op{
		{Kind: znode.OpRead, Path: "/namespaces/ads/big"},
		{Kind: znode.OpDelete, Path: "/namespaces/ads/" + strings.Repeat("p", 4000)},
	} {
		for user := range teamUsers {
			id = c.tryOpen(access.Identity{User: fmt.Sprint("ads", user)})
			for c.try(id, true, multi(fmt.Sprint(len(c.s.keys.records)), op)) != wire.CodeThrottled {
				if c.s.keys.bytes > teamBytes {
					t.Fatal("keys are not bounded")
				}
			}
		}
	}
	if refusal := c.s.KeyRefusal("ads11", "new"); !strings.Contains(refusal, "namespace ads has too many recent idempotency keys") {
		t.Errorf("an ordinary write gets %q", refusal)
	}
	for range 2 { // the second is a replay
		if code := c.try(id, true, multi("release", znode.Op{Kind: znode.OpDelete, Path: "/namespaces/ads/lock"})); code != wire.CodeOK {
			t.Errorf("release: %v", code)
		}
	}
}

// TestMetadataOverItsLimitStaysRepairable also shows that the earlier level accepts it.
func TestMetadataOverItsLimitStaysRepairable(t *testing.T) {
	const node = "/namespaces/ads/0"
	for rejection, exhaust := range map[wire.Code]func(*cluster){
		wire.CodeNoSpace: func(c *cluster) { c.do(func(b *Batch) { b.Beat(c.beats+1, true) }) },
		wire.CodeQuotaExceeded: func(c *cluster) {
			for i := range 80 {
				c.must(znode.Op{Kind: znode.OpCreate, Path: fmt.Sprint(node, i), ACL: largeACL(0, 60, 990)})
			}
		},
	} {
		c := newTeams(t, feature.Accounts-1)
		c.must(made(node, ""), made(node+"-large", ""))
		exhaust(c)
		c.must(znode.Op{Kind: znode.OpSetACL, Path: node + "-large", ACL: largeACL(1, 60, 990)})
		c.do(func(b *Batch) { b.Raise(feature.Accounts-1, feature.Accounts, goldenCluster) })
		c.load(c.save())
		id := c.tryOpen(access.Identity{User: "ads0"})
		for _, step := range []struct {
			op   znode.Op
			want wire.Code
		}{
			{znode.Op{Kind: znode.OpSetACL, Path: node, ACL: largeACL(1, 60, 990)}, rejection},
			{znode.Op{Kind: znode.OpMoveTree, Path: node, To: node + strings.Repeat("p", 1000)}, rejection},
			{znode.Op{Kind: znode.OpRead, Path: "/namespaces/ads/big"}, wire.CodeOK},
			{znode.Op{Kind: znode.OpSet, Path: "/namespaces/ads/big"}, wire.CodeOK},
			{znode.Op{Kind: znode.OpSetACL, Path: node + "-large", ACL: largeACL(1, 59, 990)}, wire.CodeOK},
			{znode.Op{Kind: znode.OpDelete, Path: node + "-large"}, wire.CodeOK},
		} {
			if got := c.try(id, true, multi("", step.op)); got != step.want {
				t.Errorf("at %v: %v of %.30s: %v, want %v", rejection, step.op.Kind, step.op.Path, got, step.want)
			}
		}
	}
}

func TestFullClusterRetainsOnlyAReserveOfOutcomes(t *testing.T) {
	c := newTeams(t, LevelNewest)
	c.do(func(b *Batch) { b.Beat(c.beats+1, true) })
	before := c.s.Footprint()
	for i := range 20 {
		id := c.tryOpen(access.Identity{User: fmt.Sprint("ads", i%teamUsers)})
		code := c.try(id, false, multi(fmt.Sprint(i), znode.Op{Kind: znode.OpRead, Path: "/namespaces/ads/big"}))
		if i >= 2 && code != wire.CodeNoSpace {
			t.Errorf("read %d: %v", i, code)
		}
	}
	if grown := c.s.Footprint() - before; grown > 4*fullReserveBytes {
		t.Errorf("a full cluster grew by %d bytes", grown)
	}
}

func TestBusyUsersLeaveKeysForOthersOutsideNamespaces(t *testing.T) {
	for _, level := range []Level{feature.Accounts - 1, feature.Accounts} {
		for _, busy := range [][]int64{{13 << 20, 13 << 20, 13 << 20, 13 << 20}, {40 << 20}} {
			c := newTeams(t, level)
			c.must(made(access.RoleRoot+"/all", access.Grant{Perms: access.All, Pattern: "/"}.String()), made("/a", ""), made("/b", ""))
			for i, bytes := range busy {
				r := &keyRecord{keyID: keyID{user: fmt.Sprint("busy", i)}, reply: make([]byte, bytes)}
				c.s.keys.add(r)
				c.s.charge(r.user, heldKeys, r.size())
			}
			c.setRole("busy0", "all")
			c.setRole("light", "all")
			light := c.tryOpen(access.Identity{User: "light"})
			refusal, code := c.s.KeyRefusal("light", "k"), c.try(light, true, multi("k", made("/a", "")))
			if refusal != "" || code == wire.CodeThrottled || c.s.KeyRefusal("busy0", "k") == "" {
				t.Errorf("level %d, %v: the light user gets %q and %v, a busy one %q", level, busy, refusal, code, c.s.KeyRefusal("busy0", "k"))
			}
			code = c.try(c.tryOpen(access.Identity{User: "busy0"}), true, multi("k", znode.Op{Kind: znode.OpDelete, Path: "/b"}))
			if (code == wire.CodeThrottled) != (len(busy) == 1) {
				t.Errorf("level %d, %v: a busy user's delete gets %v", level, busy, code)
			}
		}
	}
}
