package admission

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// keys are the sorted keys that grants and requests name.
var keys = []string{"a", "aa", "ab", "b", "ba", "bb", "c"}

// witnesses stand for all possible keys. A gap between grants starts at the start of a range, right
// after a granted key, or at the end of a granted prefix.
var witnesses = func() []string {
	all := []string{"ac", "bc", "d"}
	for _, key := range keys {
		all = append(all, key, key+"\x00")
	}
	return all
}()

type grant struct {
	key           string
	prefix, write bool
}

// keyGrants is a cluster that requires logins, and the model of its roles and etcd keys.
type keyGrants struct {
	*machine
	roles   map[string][]grant
	members map[string][]string // the role names of each user
	keys    map[string]int64    // the lease of each key, or 0
	leases  map[int64]bool
}

// TestKeyGrantsMatchModel checks the table under "Separating applications" in docs/etcd.md, while
// roles are changed, deleted and created again.
func TestKeyGrantsMatchModel(t *testing.T) {
	overSeeds(t, 20, func(r run) {
		g := &keyGrants{newMachine(r), map[string][]grant{}, map[string][]string{}, map[string]int64{}, map[int64]bool{}}
		g.store(access.Root, access.Required)
		g.setUser("ann")
		g.setUser("bob")
		g.takeSteps(600, func() {
			user, role := r.oneOf("ann", "bob"), r.oneOf("one", "two", "three")
			switch n := r.IntN(40); {
			case n < 3:
				g.setRole(role)
			case n < 5:
				g.setUser(user)
			case n < 6:
				g.deleteRole(role)
			default:
				g.request(user)
			}
		})
	}, "allowed", "denied", "range covered by several grants", "range partly covered", "lease with a foreign key",
		"reader's lease allowed", "reader's lease denied", "role left its user", "role regained its user")
}

func (g *keyGrants) setRole(name string) {
	_, exists := g.roles[name]
	g.countIf(!exists && slices.Contains(g.members["ann"], name), "role regained its user")
	g.roles[name] = nil
	var record strings.Builder
	for range 1 + g.IntN(3) {
		next := grant{key: g.oneOf(keys...), prefix: g.IntN(3) > 0, write: g.IntN(3) > 0}
		g.roles[name] = append(g.roles[name], next)
		line := access.Grant{Perms: access.Read, Pattern: keyspace.Root(""), Key: next.key, Prefix: next.prefix}
		if next.write {
			line.Perms |= access.Create | access.Delete | access.Write
		}
		record.WriteString(line.String() + "\n")
	}
	g.store(access.RoleRoot+"/"+name, record.String())
}

func (g *keyGrants) setUser(name string) {
	g.members[name] = slices.DeleteFunc(slices.Sorted(maps.Keys(g.roles)), func(string) bool { return g.IntN(3) == 0 })
	g.store(access.UserRoot+"/"+name, access.UserRecord{Roles: g.members[name]}.String())
}

// deleteRole deletes a role. Below level 17, its users keep its name, and get a new role of that name.
func (g *keyGrants) deleteRole(name string) {
	if g.roles[name] == nil {
		return
	}
	g.administer(multi(znode.Op{Kind: znode.OpDelete, Path: access.RoleRoot + "/" + name}))
	delete(g.roles, name)
	for user, roles := range g.members {
		if i := slices.Index(roles, name); i >= 0 && g.raised() {
			g.members[user] = slices.Delete(roles, i, i+1)
			g.situations["role left its user"]++
		}
	}
}

// request makes a random request, and compares its outcome and the keys with the model.
func (g *keyGrants) request(user string) {
	var grants []grant
	for _, role := range g.members[user] {
		grants = append(grants, g.roles[role]...)
	}
	op := g.randomOp()
	want := wire.CodeNoAuth
	if g.allows(grants, op) {
		want = wire.CodeOK
		g.record(op)
	}
	if got := g.execute(access.Identity{User: user}, op); got != want {
		g.Fatalf("level %d: got %v, want %v\ngrants %+v\nrequest %#v\nkeys %v", g.state.Level(), got, want, grants, op, g.keys)
	}
	g.countIf(want == wire.CodeOK, "allowed")
	g.countIf(want != wire.CodeOK, "denied")

	stored := map[string]int64{}
	g.state.Tree().Children(keyspace.At(keyspace.Root("")).Keys, "", func(name string, n *znode.Node) bool {
		stored[name] = n.Lease()
		return true
	})
	if !maps.Equal(stored, g.keys) {
		g.Fatalf("after %#v the keys are %v, want %v", op, stored, g.keys)
	}
}

// randomOp returns a request that can fail only for lack of permission.
func (g *keyGrants) randomOp() kv.Op {
	first, lease := g.IntN(len(keys)), 1+g.Int64N(3)
	span := kv.Span{Key: keys[first], End: g.oneOf(slices.Concat([]string{"", "", "d", kv.Unbounded}, keys[first+1:])...)}
	put := kv.Op{Kind: kv.Put, Span: kv.Span{Key: g.oneOf(keys...)}}
	switch n := g.IntN(8); {
	case n < 2:
		return kv.Op{Kind: g.oneOf(kv.Range, kv.Delete), Span: span}
	case n < 3: // both branches are the same, so the comparison only needs its permission
		return kv.Op{Kind: kv.Txn, If: []kv.Compare{{Span: span, Field: kv.FieldVersion, Equal: true}}, Then: []kv.Op{put}, Else: []kv.Op{put}}
	case !g.leases[lease]:
		return kv.Op{Kind: kv.Grant, Lease: lease, TTL: 60}
	case n < 6:
		put.Lease = lease
		return put
	}
	return kv.Op{Kind: g.oneOf(kv.Renew, kv.Revoke, kv.Inspect), Lease: lease}
}

func (g *keyGrants) execute(who access.Identity, op kv.Op) wire.Code {
	if op.Writes() {
		return g.apply(func(b *state.Batch) { b.Etcd(g.entries, 1, &who, keyspace.Root(""), op.Append(nil)) })
	}
	view := g.state.Keyspace(keyspace.Root(""), g.state.CallerOf(who))
	if _, err := view.Read(&op); err != nil {
		return wire.Code(err.Code)
	}
	return wire.CodeOK
}

func contains(s kv.Span, key string) bool {
	return key == s.Key || key > s.Key && (key < s.End || s.End == kv.Unbounded)
}

// covered returns how many of keys some grant lets its user read or, with write, change.
func covered(grants []grant, write bool, keys []string) (n int) {
	for _, key := range keys {
		if slices.ContainsFunc(grants, func(g grant) bool {
			return (g.write || !write) && (key == g.key || g.prefix && strings.HasPrefix(key, g.key))
		}) {
			n++
		}
	}
	return n
}

func (g *keyGrants) allowsSpan(grants []grant, write bool, s kv.Span) bool {
	inside := slices.DeleteFunc(slices.Clone(witnesses), func(key string) bool { return !contains(s, key) })
	n := covered(grants, write, inside)
	byOne := slices.ContainsFunc(grants, func(one grant) bool { return covered([]grant{one}, write, inside) == n })
	g.countIf(n == len(inside) && !byOne, "range covered by several grants")
	g.countIf(0 < n && n < len(inside), "range partly covered")
	return n == len(inside)
}

func (g *keyGrants) allowsLease(grants []grant, write bool, lease int64) bool {
	leased := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return g.keys[key] != lease })
	onlyReads := len(grants) > 0 && covered(grants, true, keys) == 0
	if write && onlyReads && len(leased) == 0 {
		g.countIf(g.raised(), "reader's lease allowed")
		g.countIf(!g.raised(), "reader's lease denied")
		return g.raised()
	}
	n := covered(grants, write, leased)
	g.countIf(0 < n && n < len(leased), "lease with a foreign key")
	return len(grants) > 0 && n == len(leased)
}

func (g *keyGrants) allows(grants []grant, op kv.Op) bool {
	switch op.Kind {
	case kv.Range, kv.Delete:
		return g.allowsSpan(grants, op.Kind == kv.Delete, op.Span)
	case kv.Txn:
		return g.allowsSpan(grants, false, op.If[0].Span) && g.allows(grants, op.Then[0])
	case kv.Put:
		return g.allowsSpan(grants, true, op.Span) && (op.Lease == 0 || g.allowsLease(grants, true, op.Lease))
	}
	return g.allowsLease(grants, op.Kind != kv.Inspect, op.Lease)
}

// record applies an allowed request to the model.
func (g *keyGrants) record(op kv.Op) {
	switch op.Kind {
	case kv.Txn:
		g.record(op.Then[0])
	case kv.Put:
		g.keys[op.Key] = op.Lease
	case kv.Delete:
		maps.DeleteFunc(g.keys, func(key string, _ int64) bool { return contains(op.Span, key) })
	case kv.Grant:
		g.leases[op.Lease] = true
	case kv.Revoke:
		delete(g.leases, op.Lease)
		maps.DeleteFunc(g.keys, func(_ string, lease int64) bool { return lease == op.Lease })
	}
}
