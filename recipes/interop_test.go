//go:build interop

package recipes_test

import (
	"cmp"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// blockedFor is how long a foreign client tries to acquire a lock that it must not get.
const blockedFor = 500 * time.Millisecond

func startZooKeeperPort(t *testing.T) (*client.Client, string) {
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.ZooKeeperAddr = "127.0.0.1:0" })
	return cluster.Client(t), cluster.Server(0).ZooKeeperAddr()
}

// driver sends a command to a program in testdata/interop and returns its result.
type driver func(t *testing.T, command ...any) bool

func startDriver(t *testing.T, program string, args ...string) driver {
	if err := binaries.Track("testdata/interop"); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(within(t), program, args...)
	cmd.Stderr = t.Output()
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // killed with the test's context
	return func(t *testing.T, command ...any) (result bool) {
		t.Helper()
		fmt.Fprintln(in, command...)
		if _, err := fmt.Fscanln(out, &result); err != nil {
			t.Fatalf("%s %v: %v (needs Debian's python3-kazoo, libcurator-recipes-java and a JDK)", program, command, err)
		}
		return result
	}
}

func TestInteropLocks(t *testing.T) {
	t.Parallel()
	c, addr := startZooKeeperPort(t)
	drivers := map[string]driver{
		"kazoo":   startDriver(t, "/usr/bin/python3", "testdata/interop/kazoo_locks.py", addr),
		"Curator": startDriver(t, "java", "-cp", "/usr/share/java/curator-recipes.jar", "testdata/interop/CuratorLocks.java", addr),
	}
	for _, tt := range []struct {
		driver, foreign, native string
		library                 recipes.Library
	}{
		{"kazoo", "mutex", "lock", recipes.Kazoo}, {"kazoo", "read", "lock", recipes.Kazoo},
		{"kazoo", "write", "read", recipes.Kazoo}, {"kazoo", "election", "election", recipes.Kazoo},
		{"Curator", "mutex", "lock", ""}, {"Curator", "mutex", "read", recipes.Curator},
		{"Curator", "write", "lock", recipes.CuratorRW}, {"Curator", "read", "lock", recipes.CuratorRW},
		{"Curator", "write", "read", recipes.CuratorRW},
		{"Curator", "selector", "election", recipes.Curator}, {"Curator", "latch", "election", recipes.CuratorLatch},
	} {
		t.Run(tt.driver+" "+tt.foreign+" and "+tt.native, func(t *testing.T) {
			path, foreign := tree(t), drivers[tt.driver]
			if !foreign(t, tt.foreign, path, patience.Milliseconds()) {
				t.Fatal("the library did not get a free lock")
			}
			h := acquireBehindForeign(t, c, path, tt.native, tt.library, func() { foreign(t, "release") })
			if foreign(t, tt.foreign, path, blockedFor.Milliseconds()) {
				t.Fatal("the library acquired a held lock")
			}
			must(t, h.Release(within(t)))
			if !foreign(t, tt.foreign, path, patience.Milliseconds()) {
				t.Fatal("the library did not get the released lock")
			}
		})
	}
}

// kazoo's extra_lock_patterns are safe, but the server cannot see them. It rejects such a contender
// like any other without a compatibility mode.
func TestInteropKazooWithoutCompatibilityMode(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.ZooKeeperAddr = "127.0.0.1:0" })
	c, foreign := cluster.Client(t), startDriver(t, "/usr/bin/python3", "testdata/interop/kazoo_locks.py", cluster.Server(0).ZooKeeperAddr())
	for _, native := range []string{"lock", "read", "election"} {
		path := tree(t)
		if !foreign(t, "patterns", path, patience.Milliseconds()) {
			t.Fatal("kazoo did not get a free lock")
		}
		h := acquireBehindForeign(t, c, path, native, "", func() { foreign(t, "release") })
		if foreign(t, "patterns", path, blockedFor.Milliseconds()) || !foreign(t, "rejected") {
			t.Fatalf("kazoo acquired a held %s, or failed in the wrong way", native)
		}
		must(t, h.Release(within(t)))
		if !foreign(t, "patterns", path, patience.Milliseconds()) {
			t.Fatal("kazoo did not get the released lock")
		}
	}
}

func TestInteropGoZooKeeperLock(t *testing.T) {
	t.Parallel()
	c, addr := startZooKeeperPort(t)
	conn, _, err := zk.Connect([]string{addr}, 30*time.Second, zk.WithLogInfo(false))
	must(t, err)
	defer conn.Close()
	foreign := zk.NewLock(conn, "/l", zk.WorldACL(zk.PermAll))
	must(t, foreign.Lock())
	h := acquireBehindForeign(t, c, "/l", "lock", "", func() { must(t, foreign.Unlock()) })
	acquired := make(chan error, 1)
	go func() { acquired <- foreign.Lock() }()
	awaitWaiter(t, c, "/l")
	select {
	case err := <-acquired:
		t.Fatalf("go-zookeeper did not wait: %v", err)
	case <-time.After(blockedFor):
	}
	must(t, h.Release(within(t)))
	must(t, <-acquired)
}
