package mirror

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/etcd"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// An etcdSite is a cluster with an etcd port.
type etcdSite struct {
	*servertest.Cluster
	etcd *clientv3.Client
	side Side
}

func startEtcdSite(t *testing.T, holdLevel bool) etcdSite {
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.EtcdAddr, c.HoldLevel = "127.0.0.1:0", holdLevel })
	port := etcd.Serve(cluster.Server(0).Etcd(), zerolog.Nop())
	t.Cleanup(func() { port.Close(t.Context()) })
	site := etcdSite{cluster, protocols["etcd"](t, []string{cluster.Server(0).EtcdAddr()}).(etcdClient).Client, sideOf(configOf(cluster))}
	site.side.Path, site.side.Address = "/etcd", cluster.Addrs()[0]
	return site
}

const dayTTL = 86400

// fill writes a queue whose order differs from that of its keys. Item m has a lease, which it returns.
func (s etcdSite) fill(t *testing.T) clientv3.LeaseID {
	lease, err := s.etcd.Grant(t.Context(), dayTTL)
	must(t, err)
	for _, op := range []clientv3.Op{clientv3.OpPut("z", ""), clientv3.OpPut("m", "", clientv3.WithLease(lease.ID)), clientv3.OpPut("a", "")} {
		_, err := s.etcd.Do(t.Context(), op)
		must(t, err)
	}
	return lease.ID
}

// wantQueue checks what fill has written, and returns the key's lease, which must differ from old.
func (s etcdSite) wantQueue(t *testing.T, old clientv3.LeaseID) clientv3.LeaseID {
	t.Helper()
	ctx := t.Context()
	got, err := s.etcd.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
	must(t, err)
	var keys []string
	for _, kv := range got.Kvs {
		keys = append(keys, string(kv.Key))
	}
	if !slices.Equal(keys, []string{"z", "m", "a"}) {
		t.Fatalf("the keys are %q", keys)
	}
	lease := clientv3.LeaseID(got.Kvs[1].Lease)
	left, err := s.etcd.TimeToLive(ctx, lease)
	if err != nil || left.TTL < dayTTL-600 {
		t.Fatalf("the lease has %+v: %v", left, err)
	}
	if _, err := s.etcd.KeepAliveOnce(ctx, old); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		t.Fatalf("renewing the former lease: %v", err)
	}
	return lease
}

func TestSwitchMovesLeasedKeysWithoutWaiting(t *testing.T) {
	t.Parallel()
	east, west := startEtcdSite(t, false), startEtcdSite(t, false)
	lease := east.fill(t)
	m := &Mirror{Source: east.side, Target: west.side, Timeout: time.Minute, Notify: func(e Event) {
		if e.Kind == "stays-behind" {
			t.Error(e.Message)
		}
	}}
	must(t, m.Reset(t.Context()))
	must(t, m.Switch(t.Context(), Patience{Wait: WaitDefault}))
	lease = west.wantQueue(t, lease)
	must(t, m.Reversed().Switch(t.Context(), Patience{Wait: WaitDefault}))
	east.wantQueue(t, lease)
}

func TestMirrorAddsLeasesOnceStandbyHasLevel(t *testing.T) {
	t.Parallel()
	source, target := startEtcdSite(t, false), startEtcdSite(t, true)
	lease := source.fill(t)
	running, to := start(t, source.side, target.side), target.Client(t)
	running.await(t, "leased keys and order of revisions would be lost")
	if got, err := target.etcd.Get(t.Context(), "", clientv3.WithPrefix()); err != nil || got.Count != 2 {
		t.Fatalf("the standby has %v, want the keys without a lease: %v", got, err)
	}
	m := &Mirror{Source: source.side, Target: target.side, Timeout: time.Minute, Notify: func(Event) {}}
	if err := m.Switch(t.Context(), Patience{Wait: WaitDefault}); !errors.Is(err, ErrHolders) {
		t.Fatalf("a switch-over that would lose the key: %v", err)
	}

	must(t, target.Server(0).RaiseLevel(t.Context(), uint64(state.LevelNewest)))
	testkit.Eventually(t, "a copy with leases", func() bool {
		record, err := Find(t.Context(), to, "/etcd")
		return err == nil && record.Checkpoint.Leases && record.Checkpoint.Complete()
	})
	if left, err := target.etcd.TimeToLive(t.Context(), lease); err != nil || left.TTL < dayTTL-600 {
		t.Errorf("the standby's lease has %+v: %v", left, err)
	}
	_, err := Promote(t.Context(), to, "/etcd", SequenceGapDefault, false, time.Minute)
	must(t, err)
	target.wantQueue(t, lease)
}
