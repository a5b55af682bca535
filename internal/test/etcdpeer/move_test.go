//go:build interop

package etcdpeer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// lockPrefix starts the keys of locks. The generator creates no such key.
const lockPrefix = "lock/"

// A mover takes etcd's data through stages, such as an import, and compares the cluster with etcd
// after each of them.
type mover struct {
	*differ
	cluster      *process.Cluster // the one that d.ours is connected to
	standby      *process.Cluster
	standbyAddrs []string // its etcd ports
	lastLease    int64    // the latest that addLeases granted, which has a lock and another key
}

// A stage leaves the current data in m.cluster, whose etcd ports are m.ours.addrs. It reports
// whether the keys must have kept their revisions, rather than only their order.
type stage struct {
	name string
	run  func(m *mover) (keepsRevisions bool)
}

// TestInteropMove uses etcd as the oracle for a move. It makes random requests to etcd alone, and
// after each stage makes the same ones to both sides.
func TestInteropMove(t *testing.T) {
	t.Parallel()
	var (
		importAll = stage{"import", (*mover).importAll}
		beside    = stage{"import beside a key", (*mover).importBesideKey}
		restart   = stage{"restart", (*mover).restart}
		restore   = stage{"restore", (*mover).restore}
		mirror    = stage{"start of the mirror", (*mover).startMirror}
		failover  = stage{"failover", (*mover).failOver}
	)
	for i, test := range []struct {
		name   string
		stages []stage
		// idle omits the random requests between the stages, which overwrite the imported keys.
		idle bool
	}{
		{"import", []stage{importAll, restart, restore, mirror, failover}, false},
		{"import beside a key", []stage{beside, mirror, failover, restore}, false},
		{"restore of imported keys", []stage{importAll, restore, mirror, failover}, true},
		{"failover of imported keys", []stage{importAll, mirror, failover}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			cluster, addrs := startCoxswain(t)
			m := &mover{cluster: cluster, lastLease: 0xa0, differ: &differ{
				T: t, generator: generator{Rand: rand.New(rand.NewPCG(*seed, uint64(i+1)))},
				etcd: &side{addrs: startEtcd(t, 1, "--unsafe-no-fsync")},
				ours: &side{addrs: addrs, leaseIDs: map[int64]int64{}, successors: map[int64]grantedTTLs{}},
			}}
			m.fillEtcd()
			for j, s := range test.stages {
				t.Log("after the", s.name)
				m.outcomes = map[string]int{}
				m.addLeases()
				m.realign(s.run(m))
				if !test.idle || j == len(test.stages)-1 {
					m.run(*requests / episodeRequests / 2)
				}
			}
		})
	}
}

// addLeases creates a lease for each row of the table in docs/etcd.md: one without keys, one with
// only a lock, one with a lock and another key, and one that the generator uses.
func (m *mover) addLeases() {
	defer m.connect()()
	send := func(method string, request, response proto.Message) error {
		if m.ours.revisions != nil {
			return m.call(m.Context(), method, request, response)
		}
		return m.etcd.conn.Invoke(m.Context(), method, request, response) // not imported yet
	}
	grant := func(id int64) error {
		return send(pb.Lease_LeaseGrant_FullMethodName, &pb.LeaseGrantRequest{ID: id, TTL: 3600}, new(pb.LeaseGrantResponse))
	}
	put := func(key string, lease int64) {
		response := new(pb.PutResponse)
		must(0, send(pb.KV_Put_FullMethodName, &pb.PutRequest{Key: []byte(key), Value: m.value(), Lease: lease}, response))
		m.revision = response.Header.Revision
	}
	drawn := m.lease()
	_ = grant(drawn) // it may exist
	put(keys[2], drawn)
	for i := range 3 {
		m.lastLease++
		must(0, grant(m.lastLease))
		if i > 0 {
			put(fmt.Sprintf("%s%x", lockPrefix, m.lastLease), m.lastLease)
		}
	}
	put(keys[3], m.lastLease)
}

func (m *mover) importAll() bool {
	m.runImport("with their revisions; both sides agree")
	return true
}

func (m *mover) importBesideKey() bool {
	ours := dial(m, m.ours.addrs...)
	must(ours.Put(m.Context(), "other", ""))
	m.runImport("with new revisions in the same order; both sides agree")
	must(ours.Delete(m.Context(), "other"))
	return false
}

func (m *mover) runImport(want string) {
	s := &shell{T: m.T, env: []string{"COXSWAIN_SERVERS=" + m.cluster.Addrs()[0]}}
	m.Log(s.want("coxswain import --programs-stopped --from-etcd "+m.etcd.addrs[0], want))
}

func (m *mover) restart() bool {
	m.kill()
	m.start()
	return true
}

func (m *mover) kill() {
	for i := range m.cluster.Len() {
		must(0, m.cluster.Kill(i))
	}
}

func (m *mover) start() {
	for i := range m.cluster.Len() {
		must(0, m.cluster.Run(i))
	}
	for i := range m.cluster.Len() {
		must(0, m.cluster.WaitReady(m.Context(), i))
	}
}

func (m *mover) restore() bool {
	s, backup := &shell{T: m.T}, filepath.Join(m.TempDir(), "backup")
	var members []string
	for i := range m.cluster.Len() {
		members = append(members, fmt.Sprintf("%d=%s", i+1, m.cluster.RaftAddr(i)))
	}
	m.breakHistory(func() {
		s.want("coxswain backup "+backup+" --data-dir "+m.cluster.DataDir(0), "")
		m.kill()
		for i := range m.cluster.Len() {
			s.want(fmt.Sprintf("coxswain restore %s --replace --data-dir %s --id %d --members %s",
				backup, m.cluster.DataDir(i), i+1, strings.Join(members, ",")), "")
		}
		m.start()
	})
	return true
}

// startMirror is a stage of its own, so that the standby gets a first copy and then follows the
// random requests.
func (m *mover) startMirror() bool {
	m.standby, m.standbyAddrs = startCoxswain(m)
	start(m, exec.Command(binaries.Path(m, "cox"), "-s", strings.Join(m.standby.Addrs(), ","),
		"mirror", "run", "/etcd", "--from", strings.Join(m.cluster.Addrs(), ",")))
	m.waitForStandby()
	return true
}

// waitForStandby waits until the standby has the last write of addLeases, in a complete copy.
func (m *mover) waitForStandby() {
	s, standby := &shell{T: m.T}, dial(m, m.standbyAddrs...)
	testkit.Eventually(m, "the standby to catch up", func() bool {
		r, err := standby.Get(m.Context(), keys[3])
		return err == nil && len(r.Kvs) == 1 && r.Kvs[0].Lease == m.lastLease &&
			s.command("cox -s "+m.standby.Addrs()[0]+" mirror status --max-lag 1m").Run() == nil
	})
}

func (m *mover) failOver() bool {
	m.waitForStandby()
	m.breakHistory(func() {
		m.kill()
		s := &shell{T: m.T}
		s.want("! cox -s "+m.standby.Addrs()[0]+" mirror promote /etcd --from "+m.cluster.Addrs()[0], "this cluster is promoted")
		m.cluster, m.ours.addrs = m.standby, m.standbyAddrs
	})
	return false
}

// breakHistory runs a restore or failover, and checks that it has replaced the leases. It then
// removes from etcd what must be gone, and pairs the remaining leases with their successors.
func (m *mover) breakHistory(run func()) {
	ctx, etcd, ours := m.Context(), dial(m, m.etcd.addrs...), dial(m, m.ours.addrs...)
	testkit.Eventually(m, "a lease to age by more than the rounding error", func() bool {
		lease := must(ours.TimeToLive(ctx, clientv3.LeaseID(m.lastLease)))
		return lease.TTL < lease.GrantedTTL-3
	})
	began, left := time.Now(), map[int64]int64{}
	for _, lease := range must(ours.Leases(ctx)).Leases {
		left[int64(lease.ID)] = must(ours.TimeToLive(ctx, lease.ID)).TTL
	}
	run()
	elapsed := int64(time.Since(began).Seconds()) + 1

	defer m.connect()()
	ours = dial(m, m.ours.addrs...)
	for id := range left {
		if _, err := ours.KeepAliveOnce(ctx, clientv3.LeaseID(id)); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			m.Fatalf("seed %d: renewing the old lease %x: got %v, want %v", *seed, id, err, rpctypes.ErrLeaseNotFound)
		}
	}
	locks := must(etcd.Delete(ctx, lockPrefix, clientv3.WithPrefix()))
	m.revision, m.leasesReplaced = locks.Header.Revision, true
	replaced := 0
	for _, status := range must(etcd.Leases(ctx)).Leases {
		lease := must(etcd.TimeToLive(ctx, status.ID, clientv3.WithAttachedKeys()))
		if len(lease.Keys) == 0 {
			must(etcd.Revoke(ctx, lease.ID))
			continue
		}
		kvs := must(ours.Get(ctx, string(lease.Keys[0]))).Kvs
		if len(kvs) == 0 || kvs[0].Lease == 0 {
			m.Fatalf("seed %d: got %v, want the key %q with a lease", *seed, kvs, lease.Keys[0])
		}
		id, successor := int64(lease.ID), kvs[0].Lease
		old := cmp.Or(m.ours.leaseIDs[id], id)
		// TTLs are rounded down to seconds, and each cluster clock may be up to a second off.
		ttl := must(ours.TimeToLive(ctx, clientv3.LeaseID(successor))).GrantedTTL
		if ttl > left[old]+2 || ttl < left[old]-elapsed-2 {
			m.Errorf("seed %d: lease %x had %d s left at most %d s ago, but its successor has a TTL of %d s", *seed, old, left[old], elapsed, ttl)
		}
		delete(m.ours.leaseIDs, old)
		m.ours.leaseIDs[id], m.ours.leaseIDs[successor] = successor, id
		m.ours.successors[id] = grantedTTLs{etcd: lease.GrantedTTL, ours: ttl}
		replaced++
	}
	m.Logf("%d of %d leases replaced, %d lock keys gone", replaced, len(left), locks.Deleted)
}

func (m *mover) allKeys(s *side) *pb.RangeResponse {
	return must(pb.NewKVClient(s.conn).Range(m.Context(), &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}))
}

// fillEtcd makes requests to etcd until it has most keys, of which one is leased and overwritten.
func (m *mover) fillEtcd() {
	defer m.connect()()
	for m.revision = 1; ; {
		for range episodeRequests {
			method, request, response := m.request()
			_ = m.etcd.conn.Invoke(m.Context(), method, request, response) // some are invalid on purpose
		}
		all := m.allKeys(m.etcd)
		m.revision = all.Header.Revision
		if len(all.Kvs) > len(keys)/2 && slices.ContainsFunc(all.Kvs, func(kv *mvccpb.KeyValue) bool { return kv.Lease != 0 && kv.Version > 1 }) {
			return
		}
	}
}

// realign pairs the revisions of both sides after a stage, and compares all keys and leases. It
// then compacts both sides, because a move does not keep the history.
func (m *mover) realign(keepsRevisions bool) {
	defer m.connect()()
	theirs, ours := m.allKeys(m.etcd), m.allKeys(m.ours)
	if len(ours.Kvs) != len(theirs.Kvs) {
		m.Fatalf("seed %d:\n    etcd: %v\ncoxswain: %v", *seed, theirs, ours)
	}
	pairs := map[int64]int64{}
	pair := func(etcd, coxswain int64) {
		if other, ok := pairs[etcd]; ok && other != coxswain {
			m.Fatalf("seed %d: revision %d has become both %d and %d", *seed, etcd, other, coxswain)
		}
		pairs[etcd] = coxswain
	}
	for i, kv := range theirs.Kvs {
		pair(kv.CreateRevision, ours.Kvs[i].CreateRevision)
		pair(kv.ModRevision, ours.Kvs[i].ModRevision)
		expected := m.ours.outbound(kv).(*mvccpb.KeyValue)
		if keepsRevisions && (ours.Kvs[i].CreateRevision != expected.CreateRevision || ours.Kvs[i].ModRevision != expected.ModRevision) {
			m.Errorf("seed %d: got %v, want %v", *seed, ours.Kvs[i], expected)
		}
	}
	pairs[m.revision] = cmp.Or(pairs[m.revision], ours.Header.Revision)
	// A revision without a counterpart is never drawn. It repeats the next one to keep the order.
	m.survivors, m.ours.revisions = slices.Sorted(maps.Keys(pairs)), []int64{0}
	for _, revision := range m.survivors {
		if pairs[revision] <= m.ours.revisions[len(m.ours.revisions)-1] {
			m.Fatalf("seed %d: the order of revisions has changed: %v", *seed, pairs)
		}
		for int64(len(m.ours.revisions)) <= revision {
			m.ours.revisions = append(m.ours.revisions, pairs[revision])
		}
	}
	ctx, leases := m.Context(), new(pb.LeaseLeasesResponse)
	must(0, m.call(ctx, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}, new(pb.RangeResponse)))
	must(0, m.call(ctx, pb.Lease_LeaseLeases_FullMethodName, new(pb.LeaseLeasesRequest), leases))
	for _, lease := range leases.Leases {
		must(0, m.call(ctx, pb.Lease_LeaseTimeToLive_FullMethodName, &pb.LeaseTimeToLiveRequest{ID: lease.ID, Keys: true}, new(pb.LeaseTimeToLiveResponse)))
	}
	// With the locks, there would be too many keys for etcd to sort stably.
	locks := &pb.DeleteRangeRequest{Key: []byte(lockPrefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(lockPrefix)), PrevKv: true}
	must(0, m.call(ctx, pb.KV_DeleteRange_FullMethodName, locks, new(pb.DeleteRangeResponse)))
	must(0, m.call(ctx, pb.KV_Put_FullMethodName, &pb.PutRequest{Key: []byte(keys[1])}, new(pb.PutResponse)))
	must(0, m.call(ctx, pb.KV_Compact_FullMethodName, &pb.CompactionRequest{Revision: m.revision}, new(pb.CompactionResponse)))
	m.compacted = m.revision
}
