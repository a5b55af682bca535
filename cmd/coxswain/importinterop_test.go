//go:build interop

package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

// TestInteropImportKeepsQuotasAndKinds imports what zkCli has created, first from the running
// ZooKeeper and then from its files.
func TestInteropImportKeepsQuotasAndKinds(t *testing.T) {
	free, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	addr, native, root := free[0], free[1], t.TempDir()
	zooCfg := writeZooCfg(t, root, addr, "")
	zooKeeper := exec.CommandContext(t.Context(), "java", zookeeperserver.Arguments(zookeeperserver.Jar, zooCfg)...)
	if err := zooKeeper.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = zooKeeper.Wait() }) // it was stopped, or killed with the test's context
	testkit.Within(t, time.Minute, "ZooKeeper to serve", func() bool { return zookeeperserver.Mode(net.DialTimeout, addr, time.Second) != "" })
	zkCli := exec.CommandContext(t.Context(), "java", "-cp", zookeeperserver.Jar+":/usr/share/java/commons-cli.jar",
		"org.apache.zookeeper.ZooKeeperMain", "-server", addr)
	zkCli.Stdin = strings.NewReader("create /app\ncreate -t 3600000 /app/ttl\ncreate -c /app/box\nsetquota -n 5 /app\nsetquota -B 900 /app\nquit\n")
	if out, err := zkCli.CombinedOutput(); err != nil {
		t.Fatalf("zkCli: %v: %s", err, out)
	}
	expectImport := func(args string, wantOK bool, want string) {
		t.Helper()
		if text, ok := runImportOf(t, strings.Fields(args)...); ok != wantOK || !strings.Contains(text, want) {
			t.Fatalf("import %s: success %v, want %q in:\n%s", args, ok, want, text)
		}
	}
	expectData := func(config client.Config, ttl, box znode.Kind) {
		t.Helper()
		cl, err := client.Dial(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close(t.Context())
		want := access.Quota{Path: "/app", Nodes: access.Limit{Soft: 5}, Bytes: access.Limit{Hard: 900}}
		if got, err := cl.Quotas(t.Context(), "/app"); err != nil || len(got) != 1 || got[0].Quota != want {
			t.Errorf("quotas: %+v, %v", got, err)
		}
		for path, kind := range map[string]znode.Kind{"/app/ttl": ttl, "/app/box": box} {
			if n, err := cl.Get(t.Context(), path); err != nil || n.Stat.Kind != kind {
				t.Errorf("%s: %+v, %v; want kind %v", path, n.Stat, err, kind)
			}
		}
	}

	superUser, password := filepath.Join(root, "super-user"), filepath.Join(root, "password")
	for name, text := range map[string]string{superUser: "root:a long password", password: "a long password"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	target := servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile, c.AllowAnonymous = superUser, true }).Addrs()
	live := "--programs-stopped --from-zookeeper " + addr + " --servers " + target[0]
	expectImport(live, false, "--accept-persistent: nothing was written")
	expectImport(live+" --accept-persistent", false, "--skip /zookeeper/quota: nothing was written")
	expectImport(live+" --accept-persistent --user root --password-file "+password, true, "except that any container and TTL nodes are now persistent")
	expectData(client.Config{Servers: target}, znode.Persistent, znode.Persistent)

	if err := zooKeeper.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	_ = zooKeeper.Wait() // it exits with the signal's status
	startCommand(t, "", "serve", "--zookeeper-config", zooCfg, "--client-addr", native)
	var early juteclient.Client
	if r, err := early.Connect(addr); err == nil {
		t.Errorf("a client is served before the import: %+v", r)
	}
	_ = early.Cut()
	expectImport("--from-zookeeper-dir "+root+"/zk --servers "+native, true, "hard limits are enforced")
	expectData(client.Config{Servers: []string{native}}, znode.TTL, znode.Container)
	newZooKeeperProgram(t, addr).do(jute.Request{Op: jute.OpExists, Path: "/app"})
}
