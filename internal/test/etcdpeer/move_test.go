//go:build interop

package etcdpeer

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/coxswain-io/coxswain/internal/test/process"
)

// A mover takes etcd's data through stages, such as an import, and compares the cluster with etcd
// after each of them.
type mover struct {
	*differ
	cluster *process.Cluster // the one that d.ours is connected to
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
	for i, stages := range [][]stage{
		{{"import", (*mover).importAll}, {"restart", (*mover).restart}},
		{{"import beside a key", (*mover).importBesideKey}},
	} {
		t.Run(stages[0].name, func(t *testing.T) {
			t.Parallel()
			cluster, addrs := startCoxswain(t)
			m := &mover{cluster: cluster, differ: &differ{
				T: t, generator: generator{Rand: rand.New(rand.NewPCG(*seed, uint64(i+1)))},
				etcd: &side{addrs: startEtcd(t, 1, "--unsafe-no-fsync")}, ours: &side{addrs: addrs},
			}}
			m.fillEtcd()
			for _, s := range stages {
				t.Log("after the", s.name)
				m.outcomes = map[string]int{}
				m.realign(s.run(m))
				m.run(*requests / episodeRequests / 2)
			}
		})
	}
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
	for i := range m.cluster.Len() {
		must(0, m.cluster.Kill(i))
	}
	for i := range m.cluster.Len() {
		must(0, m.cluster.Run(i))
	}
	for i := range m.cluster.Len() {
		must(0, m.cluster.WaitReady(m.Context(), i))
	}
	return true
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
	pairs := map[int64]int64{m.revision: ours.Header.Revision}
	for i, kv := range theirs.Kvs {
		pairs[kv.CreateRevision], pairs[kv.ModRevision] = ours.Kvs[i].CreateRevision, ours.Kvs[i].ModRevision
		expected := m.ours.outbound(kv).(*mvccpb.KeyValue)
		if keepsRevisions && (ours.Kvs[i].CreateRevision != expected.CreateRevision || ours.Kvs[i].ModRevision != expected.ModRevision) {
			m.Errorf("seed %d: got %v, want %v", *seed, ours.Kvs[i], expected)
		}
	}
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
	must(0, m.call(ctx, pb.KV_Put_FullMethodName, &pb.PutRequest{Key: []byte(keys[1])}, new(pb.PutResponse)))
	must(0, m.call(ctx, pb.KV_Compact_FullMethodName, &pb.CompactionRequest{Revision: m.revision}, new(pb.CompactionResponse)))
	m.compacted = m.revision
}
