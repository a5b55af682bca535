package etcdimport

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A target is a cluster with the namespace "team", and a client of its super user "root".
type target struct {
	*testing.T
	ctx context.Context
	cl  *client.Client
}

func testTarget(t *testing.T, test func(*target)) {
	bubble.Test(t, func(t *testing.T) {
		super := filepath.Join(t.TempDir(), "super")
		must(0, os.WriteFile(super, []byte("root:the root password"), 0o600))
		cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		cl := cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("the root password") })
		must(0, admin.NamespacesOf(cl).Create(t.Context(), admin.NamespaceSpec{Namespace: access.Namespace{Name: "team"}, Nodes: 100}))
		test(&target{t, t.Context(), cl})
	})
}

// snapshotOf returns n keys, which were created in reverse order. Every other one has the lease -1.
func snapshotOf(n int, value string) *Snapshot {
	s := &Snapshot{ClusterID: 1, Revision: int64(10 * n), Leases: map[int64]Lease{-1: {TTL: 60, Remaining: 30, Asked: time.Now()}}}
	for i := range int64(n) {
		s.Keys = append(s.Keys, &mvccpb.KeyValue{
			Key: fmt.Appendf(nil, "/k/%05d", i), Value: []byte(value), Lease: -(i % 2),
			CreateRevision: int64(n) - i, ModRevision: 2*int64(n) + i, Version: 3,
		})
	}
	return s
}

func (t *target) inspect(namespace string, s *Snapshot) *Plan {
	return must(Inspect(t.ctx, t.cl, namespace, s))
}

func (t *target) importAll(namespace string, s *Snapshot) *Plan {
	t.Helper()
	p := t.inspect(namespace, s)
	must(0, p.Write(t.ctx, func(int) {}))
	if wrong := append(must(p.Compare(t.ctx)), p.Problems...); len(wrong) > 0 {
		t.Fatal(wrong[0])
	}
	must(0, p.Finish(t.ctx))
	return p
}

// interrupt writes the first part of s.
func (t *target) interrupt(s *Snapshot) *Plan {
	ctx, cancel := context.WithCancel(t.ctx)
	p := t.inspect("", s)
	if err := p.Write(ctx, func(int) { cancel() }); !errors.Is(err, context.Canceled) {
		t.Fatalf("the interrupted import returned %v", err)
	}
	return p
}

func (t *target) keys(namespace string) (all []client.Child) {
	for child, err := range t.cl.ChildrenSeq(t.ctx, keyspace.At(keyspace.Root(namespace)).Keys, client.WithStats(), client.WithData()) {
		all = append(all, must(child, err))
	}
	return all
}

func (t *target) wantOne(got []string, want string) {
	t.Helper()
	if len(got) != 1 || !strings.Contains(got[0], want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRepeatedImportReplacesOnlyItsOwnKeys(t *testing.T) {
	for _, others := range []int{0, 1} {
		t.Run(fmt.Sprint(others, " other keys"), func(t *testing.T) {
			testTarget(t, func(t *target) {
				var other client.Stat
				if others > 0 {
					other = must(t.cl.Multi(t.ctx, client.CreateOp("/etcd/keys/other", nil, client.Parents())))[0].Stat
				}
				t.interrupt(snapshotOf(1500, "first"))
				replaced := t.interrupt(snapshotOf(1200, "second"))
				p := t.importAll("", snapshotOf(10, "third"))
				keys := t.keys("")
				if len(keys) != 10+others || !p.Repeated || p.Renumbered != (others > 0) {
					t.Fatalf("%d keys; repeated: %t, renumbered: %t", len(keys), p.Repeated, p.Renumbered)
				}
				for i, key := range keys[1:10] {
					if before := keys[i].Stat; key.Stat.Czxid >= before.Czxid || key.Stat.Mzxid <= before.Mzxid || key.Stat.Czxid <= other.Czxid {
						t.Errorf("%+v follows %+v", key, keys[i])
					}
				}
				if others == 0 && keys[0].Stat.Czxid != 10 || others > 0 && keys[10].Stat != other {
					t.Errorf("the keys are %+v", keys)
				}
				if err := replaced.Finish(t.ctx); err == nil {
					t.Error("a replaced import has finished")
				}
			})
		})
	}
}

func TestImportOverwritesNothing(t *testing.T) {
	testTarget(t, func(t *target) {
		t.interrupt(snapshotOf(1500, ""))
		elsewhere := snapshotOf(1, "")
		elsewhere.ClusterID++
		if _, err := Inspect(t.ctx, t.cl, "", elsewhere); err == nil || !strings.Contains(err.Error(), "another etcd cluster") {
			t.Errorf("an import from another cluster got %v", err)
		}
		must(t.cl.Set(t.ctx, "/etcd/keys/.~k.~00002", []byte("in use")))
		t.wantOne(t.inspect("", snapshotOf(1, "")).Problems, `key "/k/00002" was written by a client`)

		t.importAll("team", snapshotOf(2, ""))
		before := t.keys("team")
		t.importAll("team", snapshotOf(2, ""))
		if !slices.EqualFunc(t.keys("team"), before, func(a, b client.Child) bool { return a.Stat == b.Stat }) {
			t.Error("repeating a finished import has changed keys")
		}
		changed := snapshotOf(1, "")
		changed.Leases = nil
		t.wantOne(t.inspect("team", changed).Problems, `key "/k/00000" already exists`)
	})
}

func TestImportObeysQuotas(t *testing.T) {
	testTarget(t, func(t *target) {
		if err := t.inspect("team", snapshotOf(200, "")).Write(t.ctx, func(int) {}); !errors.Is(err, client.ErrQuotaExceeded) {
			t.Errorf("got %v", err)
		}
	})
}

func TestCompareFindsDifferences(t *testing.T) {
	testTarget(t, func(t *target) {
		p := t.importAll("", snapshotOf(2, "a"))
		p.nodes[1].Data = []byte("b")
		t.wantOne(must(p.Compare(t.ctx)), `key "/k/00000" has a different value`)
		p.nodes[1].Data, p.nodes[1].Version = []byte("a"), 1
		t.wantOne(must(p.Compare(t.ctx)), "has a different version")
		p.nodes[1].Version = 2
		must(0, t.cl.Delete(t.ctx, "/etcd/keys/.~k.~00001"))
		t.wantOne(must(p.Compare(t.ctx)), `key "/k/00001" is missing`)
		time.Sleep(time.Minute) // virtual
		if got := must(p.Compare(t.ctx)); len(got) > 0 {
			t.Errorf("after the lease has expired: %q", got)
		}
	})
}

// TestImportLeavesOtherHistoryIntact imports more parts than a server remembers breaks.
func TestImportLeavesOtherHistoryIntact(t *testing.T) {
	testTarget(t, func(t *target) {
		before := must(t.cl.Multi(t.ctx, client.CreateOp("/app", []byte("old"))))[0].Stat.Czxid
		must(t.cl.Set(t.ctx, "/app", []byte("new")))
		for range 100 {
			t.importAll("team", snapshotOf(2, ""))
			must(t.cl.Multi(t.ctx, client.DeleteTreeOp(keyspace.Root("team"))))
			t.importAll("team", &Snapshot{})
		}
		if page := must(t.cl.ListPage(t.ctx, "/app", "", 1, client.AsOf(before), client.WithData())); string(page.Entries[0].Data) != "old" {
			t.Errorf("got %+v", page)
		}
	})
}
