package etcd

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
)

func TestOtherProtocolsChangeKeysAndLeases(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, native, ctx := c.etcd(0), c.Client(t), c.ctx
		lease := must(e.Grant(ctx, 60)).ID
		must(e.Put(ctx, "/app/x", "1", clientv3.WithLease(lease)))
		events, _ := watch(ctx, e, "")
		const path = "/etcd/keys/.~app.~x"
		if n := must(native.Get(ctx, path)); string(n.Data) != "1" || n.Stat.Kind != client.KindEphemeral || n.Stat.Owner != uint64(lease) {
			t.Errorf("the key's node is %+v", n)
		}
		_, _, err := native.Create(ctx, path+"/child", nil)
		c.wantError(err, client.ErrNoChildrenForEphemerals)
		c.wantError(errorOf(native.Multi(ctx, client.MoveTreeOp(path, "/moved"))), "etcd lease")
		must(native.Multi(ctx, client.CreateOp("/etcd/keys/not a key", nil), client.SetOp(path, []byte("2"))))
		if got := must(events.Recv()).Events; len(got) != 1 || string(got[0].Kv.Value) != "2" || got[0].Kv.Lease != int64(lease) || got[0].Kv.Version != 2 {
			t.Errorf("a native set is reported as %v", got)
		}
		must(0, native.Delete(ctx, fmt.Sprintf("/etcd/leases/%016x", lease)))
		if got := must(events.Recv()).Events; len(got) != 1 || got[0].Type != clientv3.EventTypeDelete {
			t.Errorf("deleting the lease is reported as %v", got)
		}
		if all := must(e.Get(ctx, "", clientv3.WithPrefix())); all.Count != 0 {
			t.Errorf("left: %v", all.Kvs)
		}

		must(e.Put(ctx, "parent", ""))
		c.wantError(errorOf(native.Multi(ctx, client.CreateOp("/etcd/keys/parent/child", nil))), client.ErrBadArguments)
	})
}

func TestExplainTellsLeasesFromSessions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, native, ctx := c.etcd(0), c.Client(t), c.ctx
		id := must(e.Grant(ctx, 60)).ID
		must(e.Put(ctx, "a", "", clientv3.WithLease(id)))
		claims := must(recipes.Explain(ctx, native, "/etcd/keys")).Claims
		if a := claims[0]; a.Lease != fmt.Sprintf("/etcd/leases/%016x", id) || a.Ended {
			t.Errorf("the claims are %+v", claims)
		}

		twin := int64(native.Session().ID)
		must(pb.NewLeaseClient(e.ActiveConnection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: twin, TTL: 60}))
		must(e.Put(ctx, "c", "", clientv3.WithLease(clientv3.LeaseID(twin))))
		if claim := must(recipes.Explain(ctx, native, "/etcd/keys/c")).Claims[0]; claim.Lease == "" || claim.Session.ID != 0 {
			t.Errorf("a lease with a session's ID is explained as %+v", claim)
		}
	})
}

func TestLimitsRejectWithoutEffect(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, ctx := c.etcd(0), c.ctx
		before := must(e.Put(ctx, "a", strings.Repeat("x", 1<<20))).Header.Revision
		after := func(op clientv3.Op) error { return errorOf(e.Txn(ctx).Then(clientv3.OpDelete("a"), op).Commit()) }
		c.wantError(after(clientv3.OpPut("b", strings.Repeat("x", requestBytesMax))), rpctypes.ErrRequestTooLarge)
		c.wantError(after(clientv3.OpPut(strings.Repeat("k", 33_000), "")), rpctypes.ErrRequestTooLarge)
		c.wantError(after(clientv3.OpGet(strings.Repeat("k", requestBytesMax))), rpctypes.ErrRequestTooLarge)
		c.wantError(after(clientv3.OpPut("b", strings.Repeat("x", 3<<20))), "larger than max")
		c.wantError(after(clientv3.OpGet("a", clientv3.WithRev(before))), "cannot read at a revision")
		c.wantError(errorOf(e.Grant(ctx, kv.TTLMax+1)), rpctypes.ErrLeaseTTLTooLarge)
		c.wantError(errorOf(e.MemberRemove(ctx, 1)), "use coxswain members")
		c.wantError(errorOf(e.UserList(ctx)), "use cox user")
		if got := must(e.Get(ctx, "a")); got.Count != 1 || got.Header.Revision != before {
			t.Errorf("%d keys at revision %d, after a put at %d", got.Count, got.Header.Revision, before)
		}
	})
}

func TestNamespaceLimitsAndAuditApply(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		super, log := filepath.Join(dir, "super"), filepath.Join(dir, "audit")
		must(0, os.WriteFile(super, []byte("root:the root password"), 0o600))
		c := start(t, 1, func(c *server.Config) { c.SuperUserFile, c.AuditLog = super, log })
		ctx := c.ctx
		root := c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("the root password") })
		spaces, users := admin.NamespacesOf(root), admin.UsersOf(root)
		must(0, spaces.Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay", Watches: 1}, Bytes: 100}))
		must(0, users.Put(ctx, "pay", "pay"))
		must(0, admin.Require(ctx, root, true))
		c.wantError(errorOf(c.etcd(0).Get(ctx, "a")), rpctypes.ErrUserEmpty)
		c.wantError(errorOf(c.etcd(0).Put(ctx, "a", "")), rpctypes.ErrUserEmpty)
		anonymous := c.etcd(0)
		for range allowances[backend.LongCall].unknown {
			watch(ctx, anonymous, "a")
		}
		c.wantError(errorOf(must(pb.NewWatchClient(anonymous.ActiveConnection()).Watch(ctx)).Recv()), rpctypes.ErrGRPCUserEmpty)
		c.wantError(errorOf(c.login("root", "wrong", 0)), rpctypes.ErrAuthFailed)
		c.wantJSON("/v3/kv/range", `{"key":"YQ=="}`, "invalid auth token", "Authorization", "root.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA")
		must(must(c.login("root", "the root password", 0)).Put(ctx, "a", "root's"))
		testkit.Eventually(t, "guessing tokens is slowed down", func() bool {
			return strings.Contains(c.wantJSON("/v3/kv/range", `{"key":"YQ=="}`, "", "Authorization", "root."+rand.Text()), "too many failed logins")
		})

		e := must(c.login("pay", must(users.NewToken(ctx, "pay", "t", time.Hour)).Reveal(), 0))
		if got := must(e.Get(ctx, "a")); got.Count != 0 {
			t.Errorf("a namespace sees %v", got.Kvs)
		}
		lease := must(e.Grant(ctx, 600)).ID
		must(e.Put(ctx, "a", "", clientv3.WithLease(lease)))
		c.wantError(errorOf(e.Put(ctx, "a", strings.Repeat("x", 101))), "quota of /namespaces/pay")
		for _, rejected := range []bool{false, true} {
			if _, created := watch(ctx, e, "a"); strings.Contains(created.CancelReason, "limit") != rejected {
				t.Errorf("want rejected: %t, got %v", rejected, created)
			}
		}

		waiter := must(pb.NewWatchClient(e.ActiveConnection()).Watch(ctx))
		predecessor := &pb.WatchCreateRequest{Key: fmt.Appendf(nil, "lock/%x", lease)}
		must(0, waiter.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: predecessor}}))
		if created := must(waiter.Recv()); created.Canceled {
			t.Errorf("a lock's waiter cannot watch its predecessor: %v", created)
		}

		must(e.Put(ctx, "shrinks", "value"))
		must(e.Put(ctx, "range1", ""))
		must(e.Delete(ctx, "range", clientv3.WithPrefix()))

		must(0, spaces.Change(ctx, "pay", func(n *admin.NamespaceSpec) { n.WriteRate = 1 }))
		testkit.Eventually(t, "the write rate applies", func() bool { return errorOf(e.Put(ctx, "b", "")) == rpctypes.ErrTooManyRequests })
		must(e.Put(ctx, "shrinks", "v"))
		c.wantError(errorOf(e.Put(ctx, "shrinks", "w")), rpctypes.ErrTooManyRequests)
		c.wantError(errorOf(e.Put(ctx, "absent", "")), rpctypes.ErrTooManyRequests)
		must(e.KeepAliveOnce(ctx, lease))
		must(e.Revoke(ctx, lease))
		synctest.Wait()
		text := string(must(os.ReadFile(log)))
		for _, operation := range []string{"create", "delete"} {
			for _, key := range []string{"a", "range1"} {
				if !strings.Contains(text, `"operation":"`+operation+`","path":"/namespaces/pay/etcd/keys/`+key+`","result":"OK"`) {
					t.Errorf("no %s of %s in the audit log:\n%s", operation, key, text)
				}
			}
		}
	})
}

func TestRolesForSeveralKeyspacesAreRejected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		super := filepath.Join(t.TempDir(), "super")
		must(0, os.WriteFile(super, []byte("root:the root password"), 0o600))
		c := start(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		ctx := c.ctx
		root := c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("the root password") })
		users := admin.UsersOf(root)
		for _, name := range []string{"ads", "pay"} {
			must(0, admin.NamespacesOf(root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: name}}))
		}
		must(0, admin.RolesOf(root).Put(ctx, "shared", access.Grant{Perms: access.Read, Pattern: "/etcd"}))
		must(0, users.Put(ctx, "app", "pay"))
		e := must(c.login("app", must(users.NewToken(ctx, "app", "t", time.Hour)).Reveal(), 0))
		must(e.Put(ctx, "a", ""))
		for _, added := range []string{"ads", "ads.read", "shared", access.AdminRole} {
			events, _ := watch(ctx, e, "a")
			must(0, users.Put(ctx, "app", "pay", added))
			const want = "several etcd keyspaces"
			c.wantError(errorOf(e.Get(ctx, "a")), want)
			c.wantError(errorOf(e.Put(ctx, "a", "")), want)
			c.wantError(errorOf(events.Recv()), want)
			events, _ = watch(ctx, e, "a")

			must(0, users.Put(ctx, "app", "pay", "pay.read"))
			must(0, events.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{}}}))
			if got := must(events.Recv()); got.Canceled {
				t.Errorf("a watch after removing the role %s: %v", added, got)
			}
			if must(e.Get(ctx, "a")).Count != 1 {
				t.Errorf("the key is missing after removing the role %s", added)
			}
		}
		events, _ := watch(ctx, e, "a")
		must(0, users.Put(ctx, "app", "ads"))
		c.wantError(errorOf(events.Recv()), rpctypes.ErrGRPCPermissionDenied)
	})
}

func TestUnreadableKeyFailsRangesAndWatches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, native, ctx := c.etcd(0), c.Client(t), c.ctx
		events, _ := watch(ctx, e, "s")
		must(native.Multi(ctx, client.CreateOp("/etcd/keys", nil, client.Parents()),
			client.CreateOp("/etcd/keys/secret", nil, client.WithACL(must(access.ParseList("user:other:r"))))))
		c.wantError(errorOf(e.Get(ctx, "s", clientv3.WithPrefix())), rpctypes.ErrPermissionDenied)
		c.wantError(errorOf(e.Txn(ctx).If(clientv3.Compare(clientv3.Version("secret"), "=", 0)).Commit()), rpctypes.ErrPermissionDenied)
		if ended := must(events.Recv()); !ended.Canceled || ended.CancelReason != rpctypes.ErrGRPCPermissionDenied.Error() {
			t.Errorf("the watch got %v", ended)
		}
	})
}

func TestLeaseOutlastsOutageAndThenExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		e, ctx := c.etcd(0, 1, 2), c.ctx
		lease := must(e.Grant(ctx, 8)).ID
		must(e.Put(ctx, "a", "", clientv3.WithLease(lease)))
		c.Partition([]int{0}, []int{1}, []int{2})
		time.Sleep(15 * time.Second)
		c.Heal()
		var renewed time.Time
		testkit.Eventually(t, "the lease is renewed", func() bool {
			renewed = time.Now()
			return errorOf(e.KeepAliveOnce(ctx, lease)) == nil
		})
		testkit.Eventually(t, "the key is deleted", func() bool {
			got, err := e.Get(ctx, "a")
			return err == nil && got.Count == 0
		})
		if lasted := time.Since(renewed); lasted < 8*time.Second || lasted > 13*time.Second {
			t.Errorf("the lease lasted %v", lasted)
		}
	})
}

func TestWatchLeavesServerWithoutQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		e, ctx := c.etcd(0), c.ctx
		moving, _ := watch(ctx, e, "a")
		strict, _ := watch(clientv3.WithRequireLeader(ctx), e, "a")
		c.Partition([]int{0}, []int{1, 2})
		must(c.etcd(2).Put(ctx, "a", "1"))
		if _, err := moving.Recv(); status.Code(err) != codes.Unavailable || errors.Is(err, rpctypes.ErrGRPCNoLeader) {
			t.Errorf("clients do not resume a watch after %v", err)
		}
		c.wantError(errorOf(strict.Recv()), rpctypes.ErrGRPCNoLeader)
		c.wantError(errorOf(e.Put(ctx, "a", "2")), rpctypes.ErrNoLeader)
		if got := must(e.Get(ctx, "a", clientv3.WithSerializable())); got.Count != 0 {
			t.Errorf("the partitioned server has %v", got.Kvs)
		}
		c.wantJSON("/health", "", `503 Service Unavailable {"health":"false"`)
		c.wantJSON("/readyz", "", "503 Service Unavailable")
		c.wantJSON("/readyz/linearizable_read", "", "503 Service Unavailable")
		c.wantJSON("/readyz?exclude=data_corruption", "", "503 Service Unavailable")
		c.wantJSON("/readyz?exclude=linearizable_read", "", "200 OK")
		c.wantJSON("/livez/serializable_read", "", "200 OK")
		c.wantJSON("/livez", "", "200 OK")
		c.wantJSON("/health?serializable=true", "", "200 OK")
		if got := must(healthpb.NewHealthClient(e.ActiveConnection()).Check(ctx, &healthpb.HealthCheckRequest{})); got.Status != healthpb.HealthCheckResponse_SERVING {
			t.Errorf("gRPC's probe: %v", got)
		}
	})
}

func TestHealthWatchLastsUntilPortCloses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		probe := healthpb.NewHealthClient(c.etcd(0).ActiveConnection())
		var streams []healthpb.Health_WatchClient
		for service, want := range map[string]healthpb.HealthCheckResponse_ServingStatus{
			"": healthpb.HealthCheckResponse_SERVING, "other": healthpb.HealthCheckResponse_SERVICE_UNKNOWN,
		} {
			stream := must(probe.Watch(c.ctx, &healthpb.HealthCheckRequest{Service: service}))
			if got, err := stream.Recv(); got.GetStatus() != want {
				t.Fatalf("service %q: got %v, %v, want %v", service, got, err, want)
			}
			streams = append(streams, stream)
		}
		c.ports[0].Close(c.ctx)
		for _, stream := range streams {
			c.wantError(errorOf(stream.Recv()), rpctypes.ErrGRPCStopped)
		}
	})
}

func TestLargeResponsesAreBoundedOrFragmented(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, ctx := c.etcd(0), c.ctx
		for i := range 3 {
			must(e.Put(ctx, fmt.Sprint("k", i), strings.Repeat("x", 1<<20)))
		}
		body := must(protojson.Marshal(&pb.TxnRequest{Success: slices.Repeat([]*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{
			RequestRange: &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")},
		}}}, kv.OpsMax)}))
		c.wantJSON("/v3/kv/txn", string(body), "narrow the range or set a limit")
		stream, _ := watch(ctx, e, "k")
		must(e.Delete(ctx, "k", clientv3.WithPrefix(), clientv3.WithPrevKV()))
		for i := range 3 {
			if r := must(stream.Recv()); len(r.Events) != 1 || r.Fragment != (i < 2) {
				t.Errorf("response %d has %d events; fragment: %t", i, len(r.Events), r.Fragment)
			}
		}
	})
}

func TestMemberListKeepsURLOfSilentMember(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3, func(c *server.Config) {
			if c.ID == 2 {
				c.AdvertiseEtcdAddr = "b.example:80"
			}
		})
		time.Sleep(time.Minute)
		c.Partition([]int{0, 1}, []int{2})
		time.Sleep(5 * time.Second)
		c.wantJSON("/v3/cluster/member/list", "", "http://127.0.0.1:2381")
		c.wantJSON("/v3/cluster/member/list", "", "http://b.example:80")
	})
}

func TestMemberURLIsReachable(t *testing.T) {
	for _, c := range [][3]string{
		{"http://:2379", "127.0.0.1:7182", "http://192.0.2.1:2379"},
		{"http://:2379", "192.0.2.2:7182", "http://192.0.2.2:2379"},
		{"http://127.0.0.1:2379", "127.0.0.1:7182", "http://127.0.0.1:2379"},
	} {
		if got := withHost(c[0], c[1], "192.0.2.1:1"); got != c[2] {
			t.Errorf("%s with Raft at %s: got %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestLockServiceExcludesMutex(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, ctx := c.etcd(0), c.ctx
		mutex := concurrency.NewMutex(must(concurrency.NewSession(e)), "a")
		must(0, mutex.Lock(ctx))
		c.wantJSON("/v3/lease/grant", `{"ID":7,"TTL":600}`, `"ID":"7"`)
		held := mutex.Key()
		const request = `{"name":"YQ==","lease":7}`
		brief, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		c.wantError(errorOf(c.post(brief, "/v3/lock/lock", request)), context.DeadlineExceeded)
		testkit.Eventually(t, "the abandoned request is withdrawn", func() bool { return must(e.Get(ctx, "a/7")).Count == 0 })

		time.AfterFunc(time.Second, func() { must(e.Delete(ctx, held)) })
		c.wantJSON("/v3/lock/lock", request, `"key":"YS83"`)
		c.wantError(concurrency.NewMutex(must(concurrency.NewSession(e)), "a").TryLock(ctx), concurrency.ErrLocked)

		c.wantJSON("/v3/lease/grant", `{"ID":8,"TTL":2}`, `"ID":"8"`)
		c.wantJSON("/v3/lock/lock", `{"name":"YQ==","lease":8}`, "session is expired")
		c.wantJSON("/v3/lock/unlock", `{"key":"YS83"}`, "200 OK")
		must(0, mutex.TryLock(ctx))
	})
}

// A stalled call must not withdraw the key that another call with its lease was granted.
func TestCanceledRetryKeepsGrantedLock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e := c.etcd(0)
		must(pb.NewLeaseClient(e.ActiveConnection()).LeaseGrant(c.ctx, &pb.LeaseGrantRequest{ID: 7, TTL: 600}))
		must(e.Put(c.ctx, "a/holder", ""))
		must(e.Put(c.ctx, "a/7", "", clientv3.WithLease(7))) // by the first call
		// The retry's server is too slow to see the release before the client hangs up.
		ctx, cancel := context.WithCancel(c.ctx)
		slow := deafClient{must(c.accepted.Load().(backend.Conn).Client("", budget.Connect)), func() {
			must(e.Delete(c.ctx, "a/holder"))
			cancel()
		}}
		ctx = context.WithValue(ctx, connKey{}, &conn{Conn: fixedConn{client: slow}})
		c.wantError(errorOf(c.ports[0].lock(ctx, &campaignRequest{Name: []byte("a"), Lease: 7})), context.Canceled)
		if must(e.Get(c.ctx, "a/7")).Count != 1 {
			t.Error("the granted key was withdrawn")
		}
	})
}

// deafClient calls onWatch when it opens a stream, which is never woken.
type deafClient struct {
	backend.Client
	onWatch func()
}

func (c deafClient) Watch(chan<- struct{}) backend.Stream {
	c.onWatch()
	return c.Client.Watch(nil)
}

type fixedConn struct {
	backend.Conn
	client backend.Client
}

func (c fixedConn) Client(string, budget.Priority) (backend.Client, error) { return c.client, nil }

func TestAnonymousConnectionsGiveWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		super := filepath.Join(t.TempDir(), "super")
		must(0, os.WriteFile(super, []byte("root:the root password"), 0o600))
		c := start(t, 1, func(c *server.Config) { c.SuperUserFile, c.ConnectionsMax = super, 4 })
		root := c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("the root password") })
		must(0, admin.Require(c.ctx, root, true))
		for range 3 {
			defer must(c.post(c.ctx, "/v3/watch", `{"create_request":{"key":"YQ=="}}`)).Body.Close()
		}
		must(must(c.login("root", "the root password", 0)).Put(c.ctx, "a", ""))
	})
}

func TestLeaseHolderReturnsAtConnectionLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, func(c *server.Config) { c.ConnectionsMax = 1 })
		connects := func() bool {
			ctx, cancel := context.WithTimeout(c.ctx, time.Second)
			defer cancel()
			e := c.etcd(0)
			defer e.Close()
			return errorOf(e.Get(ctx, "a")) == nil
		}
		holder := c.etcd(0)
		lease := must(holder.Grant(c.ctx, 600)).ID
		if connects() {
			t.Fatal("the limit does not apply")
		}
		must(holder.KeepAliveOnce(c.ctx, lease))
		ctx, cancel := context.WithTimeout(c.ctx, time.Second)
		defer cancel()
		next := c.etcd(0) // to the server, the previous connection may be half-open
		must(next.KeepAliveOnce(ctx, lease))
		if connects() {
			t.Error("the margin is not bounded")
		}

		holder.Close()
		next.Close()
		time.Sleep(time.Minute) // virtual
		must(c.etcd(0).Get(c.ctx, "a"))
		if connects() {
			t.Error("the address keeps its margin")
		}
	})
}

func TestConcurrentReadsExceedConnectionLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3, func(c *server.Config) { c.ConnectionsMax = 4 })
		e := pb.NewKVClient(c.etcd(0).ActiveConnection()) // does not retry
		errs := make(chan error, 500)
		for range cap(errs) {
			go func() { errs <- errorOf(e.Range(c.ctx, &pb.RangeRequest{Key: []byte("a")})) }()
		}
		for range cap(errs) {
			if err := <-errs; err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestElectionService(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, ctx := c.etcd(0), c.ctx
		c.wantJSON("/v3/election/leader", `{"name":"YQ=="}`, "election: no leader")
		observed := make(chan string)
		go func() {
			r := must(c.post(ctx, "/v3/election/observe", `{"name":"YQ=="}`))
			defer r.Body.Close()
			for lines := bufio.NewScanner(r.Body); lines.Scan(); {
				observed <- lines.Text()
			}
		}()
		wantObserved := func(value string) {
			t.Helper()
			if got := <-observed; !strings.Contains(got, `"value":"`+value+`"`) {
				t.Errorf("observed %s, want %s", got, value)
			}
		}
		var won struct{ Leader json.RawMessage }
		must(0, json.Unmarshal([]byte(c.wantJSON("/v3/election/campaign", `{"name":"YQ==","value":"MQ=="}`, "200 OK")), &won))
		wantObserved("MQ==")
		proclaim := `{"leader":` + string(won.Leader) + `,"value":"Mg=="}`
		c.wantJSON("/v3/election/proclaim", proclaim, "200 OK")
		wantObserved("Mg==")
		time.AfterFunc(time.Second, func() { c.wantJSON("/v3/election/resign", proclaim, "200 OK") })
		c.wantJSON("/v3/election/campaign", `{"name":"YQ==","value":"Mw=="}`, "200 OK")
		wantObserved("Mw==")
		if leader := must(concurrency.NewElection(must(concurrency.NewSession(e)), "a").Leader(ctx)); string(leader.Kvs[0].Value) != "3" {
			t.Errorf("etcd's own election sees %v", leader.Kvs)
		}
		c.wantJSON("/v3/election/proclaim", proclaim, "election: not leader")
		c.wantJSON("/v3/election/resign", `{}`, "must be provided")
	})
}

func TestJSONGateway(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		for _, r := range [][3]string{
			{"/version", "", `{"etcdserver":"3.5.13","etcdcluster":"3.5.0"}`},
			{"/v3/kv/put", `{"key":"YQ==","value":"Yg==","future":1}`, `"revision":"2"`},
			{"/v3beta/kv/range", `{"key":"YQ=="}`, `"kvs":[{"key":"YQ==","create_revision":"2","mod_revision":"2","version":"1","value":"Yg=="}],"count":"1"}`},
			{"/v3/kv/txn", `{"compare":[{"key":"Yg==","result":"NOTEQUAL"}]}`, `400 Bad Request {"code":3,"error":"coxswain: invalid CompareResult \"NOTEQUAL\"`},
			{"/v3/kv/txn", `{"future":{"result":"x"},"success":[{"requestRange":{"key":"YQ==","sortOrder":"descend"}}]}`, "invalid SortOrder"},
			{"/v3/kv/txn", `{"future":1e999,"compare":[{"key":"Yg==","result":"LESS","target":"MOD","mod_revision":1}]}`, `"succeeded":true`},
			{"/v3/watch", `{"create_request":{"filters":["NOPUT","nodelete"]}}`, "invalid FilterType"},
			{"/v3/kv/put", `{"key":"YQ=="} {}`, "400 Bad Request"},
			{"/v3/kv/put", `{"key":"` + strings.Repeat("A", jsonBytesMax) + `"}`, "request is too large"},
			{"/v3/kv/put", ``, `400 Bad Request {"code":3,"error":"etcdserver: key is not provided","message":"etcdserver: key is not provided"}`},
			{"/v3/kv/lease/timetolive", `{"ID":1}`, `"TTL":"-1"`},
			{"/v3/lease/keepalive", `{"ID":1}{"ID":2}`, `"ID":"1"}}` + "\n" + `{"result":`},
			{"/v3/watch", `{"create_request":7}`, `400 Bad Request {"error":{"code":3,"grpc_code":3`},
			{"/v3/cluster/member/list", `{}`, `"clientURLs":["http://127.0.0.1:2379"]`},
			{"/v3/maintenance/snapshot", `{}`, "use coxswain backup"},
			{"/v3/kv/range", `{"key":"YQ\r\n==\n","future":"\\n"}`, `"count":"1"`},
			{"/readyz", ``, "200 OK ok"},
			{"/v2/keys", ``, "404 Not Found"},
		} {
			c.wantJSON(r[0], r[1], r[2])
		}
		c.wantJSON("/v3/kv/put", `{"key":"YQ=="}`, "403 Forbidden", "Origin", "https://localhost")

		r := must(c.post(c.ctx, "/v3/watch", `{"create_request":{"key":"YQ==","start_revision":2,"progress_notify":true}}`))
		defer r.Body.Close()
		lines := bufio.NewScanner(r.Body)
		for _, want := range []string{`"created":true`, `"value":"Yg=="`, `"raft_term":"2"}}}`} {
			if lines.Scan(); !strings.Contains(lines.Text(), want) {
				t.Errorf("got %s, want %s", lines.Text(), want)
			}
		}
	})
}

// FuzzRequest checks that whatever the port accepts as a transaction, every replica can decode.
func FuzzRequest(f *testing.F) {
	f.Add(`{"compare":[{"key":"YQ==","target":"MOD"}],"success":[{"request_txn":{"failure":[{"request_put":{"key":"YQ=="}}]}}]}`)
	f.Add(`{"failure":[{"request_range":{"key":"YQ==","sort_target":4,"limit":-1}},{"request_delete_range":{}},null]}`)
	f.Add(strings.Repeat(`{"success":[{"request_txn":`, kv.OpsMax) + "{}" + strings.Repeat("}]}", kv.OpsMax))
	f.Fuzz(func(t *testing.T, body string) {
		r, body := new(pb.TxnRequest), body[:min(len(body), backend.LargeBytes-1)] // more needs a server
		if newJSONStream(t.Context(), httptest.NewRecorder(), strings.NewReader(body), -1).RecvMsg(r) != nil {
			return
		}
		if op, err := txnOp(r, kv.OpsMax, kv.DepthMax); err == nil {
			footprintOf(&op)
			must(kv.Decode(op.Append(nil), kv.OpsMax))
		}
	})
}
