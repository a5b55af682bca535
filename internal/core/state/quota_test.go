package state

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// TestQuotasAreNodes: an administrator writes a node, and from the next transaction on its limits hold, also on a replica that begins with a
// snapshot.
func TestQuotasAreNodes(t *testing.T) {
	r := newReplica(t)
	client := r.open(5000)
	quota := func(data string) znode.Op {
		return znode.Op{Kind: znode.OpCreate, Path: access.QuotaNode("/app"), Data: []byte(data), Flags: znode.CreateParents}
	}
	r.want(r.write(client, wire.Create, 1, quota("nodes 2 hard")), "reply BadArguments "+access.QuotaNode("/app"))
	r.do(func(b *Batch) { b.Raise(feature.First, feature.Access, goldenCluster) })
	r.want(r.write(client, wire.Create, 2, quota("nodes 2 hard")), "reply BadArguments "+access.QuotaNode("/app"))

	admin := session.ID(r.s.Zxid() + 1)
	r.do(func(b *Batch) { b.Open(100, session.Secret{1}, 5000, "", &access.Identity{Super: true}) })
	r.want(r.write(admin, wire.Create, 1, quota("nodes many hard")), "reply BadArguments "+access.QuotaNode("/app"))
	r.want(r.write(admin, wire.Create, 2, quota("nodes 2 hard\nnodes 1 soft")),
		"3: Created /coxswain Created /coxswain/quotas Created /coxswain/quotas/%2Fapp", "reply ok 3")
	r.want(r.write(client, wire.Create, 3, create("/app", 0)), "4: Created /app", "reply ok 4")
	r.want(r.write(client, wire.Create, 4, create("/app/a", znode.ModeEphemeral)), "5: Created /app/a",
		"/app has 2 nodes and 0 bytes of data, its quota is nodes 1 soft, nodes 2 hard", "reply ok 5")
	r.want(r.write(client, wire.Create, 5, create("/app/b", 0)), "reply QuotaExceeded /app/b")

	restored, err := Restore(bytes.NewReader(snapshotOf(t, r.s)))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := restored.Tree().Quotas("/app/a"), r.s.Tree().Quotas("/app/a"); !reflect.DeepEqual(got, want) || len(want) != 1 {
		t.Errorf("restored %+v, want %+v", got, want)
	}
	for _, s := range []*State{r.s, restored} {
		copied := *r
		copied.s = s
		copied.want(copied.write(client, wire.Create, 6, create("/app/b", 0)), "reply QuotaExceeded /app/b")
		copied.want(copied.write(client, wire.CloseSession, 7), "6: Deleted /app/a", "reply ok 6", "ended 1 OK at 6")
		copied.want(copied.write(admin, wire.Create, 3, create("/app/b", 0)), "7: Created /app/b",
			"/app has 2 nodes and 0 bytes of data, its quota is nodes 1 soft, nodes 2 hard", "reply ok 7")
		copied.want(copied.write(admin, wire.Delete, 4, znode.Op{Kind: znode.OpDelete, Path: access.QuotaNode("/app")}),
			"8: Deleted /coxswain/quotas/%2Fapp", "reply ok 8")
		copied.want(copied.write(admin, wire.Create, 5, create("/app/c", 0)), "9: Created /app/c", "reply ok 9")
	}
	if r.s.Digest() != restored.Digest() {
		t.Error("the replicas differ")
	}
}

func TestOpenQuotas(t *testing.T) {
	quota := made(access.QuotaNode("/app"), "nodes 2 hard")
	for name, c := range map[string]struct {
		level    Level
		before   []znode.Op // written by an administrator
		capacity int64
		ops      []znode.Op
		want     wire.Code
	}{
		"no users":       {level: feature.OpenQuotas, ops: []znode.Op{quota}, want: wire.CodeOK},
		"older level":    {level: feature.OpenQuotas - 1, ops: []znode.Op{quota}, want: wire.CodeBadArguments},
		"a user":         {level: feature.OpenQuotas, before: []znode.Op{made(access.UserRoot+"/alice", "")}, ops: []znode.Op{quota}, want: wire.CodeBadArguments},
		"a namespace":    {level: feature.OpenQuotas, before: []znode.Op{made(access.NamespaceRoot+"/pay", "")}, ops: []znode.Op{quota}, want: wire.CodeBadArguments},
		"login required": {level: feature.OpenQuotas, before: []znode.Op{made(access.Root, access.Required)}, ops: []znode.Op{quota}, want: wire.CodeBadArguments},
		"other write":    {level: feature.OpenQuotas, ops: []znode.Op{quota, made(access.UserRoot+"/eve", "")}, want: wire.CodeBadArguments},
		"full":           {level: feature.OpenQuotas, capacity: 1, ops: []znode.Op{quota}, want: wire.CodeNoSpace},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplicaAt(t, c.level)
			client := r.open(5000)
			if c.before != nil {
				r.write(r.openSuper("root"), wire.Multi, 1, c.before...)
			}
			told := r.do(func(b *Batch) {
				b.SetCapacity(c.capacity)
				b.Write(client, 0, wire.CodeOK, request(wire.Multi, 1, c.ops...))
			})
			applied := r.s.Tree().Get(quota.Path) != nil
			if applied != (c.want == wire.CodeOK) || !applied && !strings.Contains(told[0], c.want.Name()) {
				t.Errorf("applied: %v, effects: %q; want %s", applied, told, c.want.Name())
			}
		})
	}
}
