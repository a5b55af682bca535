package mirror

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/internal/ports/etcd"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// An etcdSite is a cluster with an etcd port.
type etcdSite struct {
	*servertest.Cluster
	etcd *clientv3.Client
	side Side
}

func startEtcdSite(t *testing.T) etcdSite {
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.EtcdAddr = "127.0.0.1:0" })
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
	east, west := startEtcdSite(t), startEtcdSite(t)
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
