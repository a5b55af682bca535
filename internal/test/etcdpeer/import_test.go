//go:build interop

package etcdpeer

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	coxswain "github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// fill writes n keys of 100 bytes, and gives every hundredth a lease of its own.
func fill(t testing.TB, c *clientv3.Client, n int) {
	for first := 0; first < n; first += 100 {
		puts := []clientv3.Op{clientv3.OpPut(fmt.Sprintf("/leased/%d", first), "", clientv3.WithLease(must(c.Grant(t.Context(), 3600)).ID))}
		for i := first + 1; i < first+100; i++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/registry/pods/%d", i), strings.Repeat("x", 100)))
		}
		must(c.Txn(t.Context()).Then(puts...).Commit())
	}
}

func TestInteropImportKeepsLocksAndLimits(t *testing.T) {
	t.Parallel()
	source := startEtcd(t, 1, "--unsafe-no-fsync", "--max-request-bytes", "2000000")
	cluster, addrs := startCoxswain(t)
	theirs, ours, ctx := dial(t, source...), dial(t, addrs...), t.Context()
	fill(t, theirs, 3000)
	largest := strings.Repeat("x", nodepath.EtcdValueBytesMax)
	must(theirs.Put(ctx, "largest", largest))
	must(theirs.Put(ctx, "over/value", largest+"x"))
	must(theirs.Put(ctx, "over/"+largest[:33_000], ""))
	session := must(concurrency.NewSession(theirs, concurrency.WithTTL(3600)))
	held := concurrency.NewMutex(session, "lock")
	must(0, held.Lock(ctx))
	session.Orphan()
	testkit.Eventually(t, "the lease to age", func() bool { return must(theirs.TimeToLive(ctx, session.Lease())).TTL < 3595 })

	s := &shell{T: t, env: []string{"COXSWAIN_SERVERS=" + cluster.Addrs()[0]}}
	command := "coxswain import --from-etcd http://" + source[0]
	s.want("! "+command, `is too long`)
	s.want("! "+command, `key "over/value" has 1572865 bytes`)
	s.want("! "+command+" --skip over/ --namespace typo", "there is no namespace typo")
	s.want("! "+command+" --skip over/ </dev/null", "use --programs-stopped")
	if got := must(ours.Get(ctx, "", clientv3.WithPrefix())); got.Count > 0 {
		t.Fatalf("the rejected imports wrote %d keys", got.Count)
	}
	before := must(theirs.TimeToLive(ctx, session.Lease()))
	for range 2 {
		s.want("echo | "+command+" --skip over/", "Imported 3002 keys and 31 leases")
	}

	got, after := must(ours.TimeToLive(ctx, session.Lease())), must(theirs.TimeToLive(ctx, session.Lease()))
	if got.GrantedTTL != 3600 || got.TTL > before.TTL+1 || got.TTL < after.TTL-1 {
		t.Errorf("the lease has %d of %d s left; in etcd it had %d, then %d", got.TTL, got.GrantedTTL, before.TTL, after.TTL)
	}
	if r := must(ours.Txn(ctx).If(held.IsOwner()).Then(clientv3.OpGet("largest")).Commit()); !r.Succeeded {
		t.Error("the holder has lost its lock")
	} else if string(r.Responses[0].GetResponseRange().Kvs[0].Value) != largest {
		t.Error("the largest value has changed")
	}
	if err := concurrency.NewMutex(must(concurrency.NewSession(ours)), "lock").TryLock(ctx); err != concurrency.ErrLocked {
		t.Errorf("a second contender got %v", err)
	}
	// etcd's revision can still grow after the import, as leases expire.
	for _, start := range []int64{1, after.Revision + 1, after.Revision + 1e9} {
		if r := <-ours.Watch(ctx, "/", clientv3.WithRev(start)); r.CompactRevision <= start {
			t.Errorf("a watch from etcd's revision %d got %+v", start, r)
		}
	}
}

func TestInteropImportNoticesRunningClients(t *testing.T) {
	t.Parallel()
	source := startEtcd(t, 1, "--unsafe-no-fsync")
	cluster, addrs := startCoxswain(t)
	theirs, ours, ctx := dial(t, source...), dial(t, addrs...), t.Context()
	fill(t, theirs, 20_000)
	idle := must(theirs.Grant(ctx, 3600)).ID
	// interrupt runs an import, and calls meanwhile while it is stopped between reading and checking.
	interrupt := func(meanwhile func(*os.Process), want string) {
		t.Helper()
		cmd := exec.CommandContext(ctx, binaries.Path(t, "coxswain"), "import", "--programs-stopped", "--from-etcd", source[0], "-s", cluster.Addrs()[0])
		output := &trigger{text: "Writing", run: func() {
			must(0, cmd.Process.Signal(syscall.SIGSTOP))
			meanwhile(cmd.Process)
			_ = cmd.Process.Signal(syscall.SIGCONT) // it may have been killed
		}}
		cmd.Stdout, cmd.Stderr = output, output
		if err := cmd.Run(); !strings.Contains(fmt.Sprint(output.all.String(), err), want) {
			t.Fatalf("got %v, want %q in:\n%s", err, want, &output.all)
		}
	}
	interrupt(func(*os.Process) { must(theirs.Put(ctx, "late", "")) }, `key "late" was written or deleted`)
	interrupt(func(*os.Process) { must(theirs.Delete(ctx, "/leased/0")) }, `key "/leased/0" was written or deleted`)
	interrupt(func(p *os.Process) { must(0, p.Kill()) }, "signal: killed")
	interrupt(func(*os.Process) { must(theirs.Revoke(ctx, idle)) }, "was revoked")

	// A lease that expires is no sign of a client.
	brief := must(theirs.Grant(ctx, 5)).ID
	must(theirs.Put(ctx, "brief", "", clientv3.WithLease(brief)))
	gone := func(c *clientv3.Client) func() bool {
		return func() bool { return must(c.Get(ctx, "brief")).Count == 0 }
	}
	interrupt(func(*os.Process) { testkit.Eventually(t, "the lease to expire in etcd", gone(theirs)) }, "both sides agree")
	testkit.Eventually(t, "the imported lease to expire", gone(ours))
	want, got := must(theirs.Get(ctx, "", clientv3.WithPrefix())), must(ours.Get(ctx, "", clientv3.WithPrefix()))
	if fmt.Sprint(got.Kvs) != fmt.Sprint(want.Kvs) || len(must(ours.Leases(ctx)).Leases) != 200 {
		t.Errorf("the cluster's %d keys or its leases differ from etcd's %d", got.Count, want.Count)
	}
}

// A trigger collects a program's output, and calls run once that contains text.
type trigger struct {
	text string
	run  func()
	all  bytes.Buffer
}

func (t *trigger) Write(p []byte) (int, error) {
	t.all.Write(p)
	if t.run != nil && strings.Contains(t.all.String(), t.text) {
		t.run()
		t.run = nil
	}
	return len(p), nil
}

// startSecuredEtcd starts an etcd that needs TLS 1.2, a certificate and a login. It returns a client
// for the user root, whose password is "secret", and the import's flags for connecting.
func startSecuredEtcd(t *testing.T) (root *clientv3.Client, flags string) {
	authority, addrs := certificates.NewAuthority(t, "etcd"), must(ports.Free(2))
	server, user := authority.Issue(t, t.TempDir(), "127.0.0.1"), authority.IssueClient(t, t.TempDir(), "root")
	start(t, exec.Command(buildEtcd(t), "--data-dir", t.TempDir(), "--log-level", "fatal", "--unsafe-no-fsync", "--bcrypt-cost", "4",
		"--listen-client-urls", "https://"+addrs[0], "--advertise-client-urls", "https://"+addrs[0], "--listen-peer-urls", "http://"+addrs[1],
		"--cert-file", server.Cert, "--key-file", server.Key, "--trusted-ca-file", server.CA, "--client-cert-auth", "--tls-max-version", "TLS1.2"))
	config := must(coxswain.LoadTLS(user.CA, user.Cert, user.Key))
	config.MinVersion = tls.VersionTLS12
	root = must(clientv3.New(clientv3.Config{Endpoints: addrs[:1], TLS: config, Logger: zap.NewNop()}))
	t.Cleanup(func() { root.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(root.UserAdd(ctx, "root", "secret"))
	must(root.RoleAdd(ctx, "root"))
	must(root.UserGrantRole(ctx, "root", "root"))
	must(root.AuthEnable(ctx))
	return root, fmt.Sprintf("--from-etcd %s --etcd-ca %s --etcd-cert %s --etcd-key %s", addrs[0], user.CA, user.Cert, user.Key)
}

func TestInteropImportCopiesAccess(t *testing.T) {
	t.Parallel()
	root, flags := startSecuredEtcd(t)
	ctx, dir := t.Context(), t.TempDir()
	must(root.UserAdd(ctx, "app", "secret"))
	must(root.RoleAdd(ctx, "admin"))
	must(root.UserGrantRole(ctx, "app", "admin"))
	must(root.RoleGrantPermission(ctx, "admin", "/app/", "/app0", clientv3.PermissionType(clientv3.PermReadWrite)))
	must(root.RoleGrantPermission(ctx, "admin", "m", "p", clientv3.PermissionType(clientv3.PermRead)))
	for _, key := range []string{"/app/x", "n", "secret"} {
		must(root.Put(ctx, key, ""))
	}
	for name, line := range map[string]string{"super": "boss:the password", "pw": "the password", "root": "root:secret", "app": "app:secret", "wrong": "root:wrong"} {
		must(0, os.WriteFile(filepath.Join(dir, name), []byte(line), 0o600))
	}
	cluster, addrs := startCoxswain(t, "--super-user-file", filepath.Join(dir, "super"))
	s := &shell{T: t, dir: dir, env: []string{"COXSWAIN_SERVERS=" + cluster.Addrs()[0], "COX_USER=boss", "COX_PASSWORD_FILE=pw"}}
	command := "coxswain import --programs-stopped " + flags
	s.want("! "+command+" --etcd-auth-file wrong", "logging in as root: etcdserver: authentication failed")
	s.want("! "+command+" --etcd-auth-file app", "a user with the role root")
	s.want("cox access open; ! "+command, "run cox access required first")
	s.want("cox access required; ! "+command, `role "admin": the range from "m" to "p" is neither a key nor a prefix`)
	command += " --drop-unsupported --etcd-auth-file root"
	s.want("cox role set all r /; cox user add --no-password viewer all; ! "+command, "user viewer could use the imported keys")
	s.want("cox user delete viewer; cox namespace create team; "+command+" --namespace team", "run cox user password NAME for: app, root")
	s.want("cox role list", "team_etcd_admin cdrw /namespaces/team/etcd prefix=/app/")
	s.want("cox user password --new-password-file pw app", "")
	app := must(clientv3.New(clientv3.Config{Endpoints: addrs, Username: "app", Password: "the password", Logger: zap.NewNop()}))
	defer app.Close()
	if r := must(app.Put(ctx, "/app/x", "", clientv3.WithPrevKV())); r.PrevKv == nil {
		t.Error("app does not see its imported key")
	}
	for _, key := range []string{"n", "secret"} {
		if _, err := app.Get(ctx, key); err != rpctypes.ErrPermissionDenied {
			t.Errorf("reading %s: %v", key, err)
		}
	}
}

// BenchmarkImport moves etcd into three servers, with the import and with etcdctl make-mirror. The
// latter never ends, and is timed until it has copied the last key.
func BenchmarkImport(b *testing.B) {
	for _, n := range []int{10_000, 100_000} {
		source := startEtcd(b, 1, "--unsafe-no-fsync")
		fill(b, dial(b, source...), n)
		b.Run("import/"+strconv.Itoa(n), func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				cluster, _ := startCoxswain(b)
				cmd := exec.Command(binaries.Path(b, "coxswain"), "import", "--programs-stopped", "--from-etcd", source[0], "-s", cluster.Addrs()[0])
				b.StartTimer()
				if output, err := cmd.CombinedOutput(); err != nil {
					b.Fatalf("%v: %s", err, output)
				}
				b.ReportMetric(float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)/1024, "peak-MiB")
				b.ReportMetric((cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), "cpu-s")
			}
		})
		b.Run("make-mirror/"+strconv.Itoa(n), func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				_, addrs := startCoxswain(b)
				last := must(dial(b, source...).Get(b.Context(), "/", clientv3.WithLastKey()...)).Kvs[0].Key
				copied := dial(b, addrs...).Watch(b.Context(), string(last), clientv3.WithCreatedNotify())
				<-copied
				b.StartTimer()
				start(b, exec.Command("etcdctl", "--endpoints", source[0], "make-mirror", "--prefix", "/", addrs[0]))
				if r := <-copied; len(r.Events) == 0 {
					b.Fatal(r.Err())
				}
			}
		})
	}
}
