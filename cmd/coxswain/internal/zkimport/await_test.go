package zkimport

import (
	"errors"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

// startAwaiting starts n servers that replace ZooKeeper. Those in withData have its files.
func startAwaiting(t *testing.T, n int, withData ...uint64) *servertest.Cluster {
	return servertest.Start(t, n, func(c *server.Config) {
		c.ZooKeeperAddr, c.ZooKeeper.AwaitImport = "127.0.0.1:0", true
		if slices.Contains(withData, c.ID) {
			c.ZooKeeper.ImportCommand = "coxswain import"
		}
	})
}

// expectServing checks whether every server accepts ZooKeeper clients, and reports it accordingly.
func expectServing(t *testing.T, cluster *servertest.Cluster, when string, want bool) {
	t.Helper()
	for i := range cluster.Len() {
		var c juteclient.Client
		r, err := c.Connect(cluster.Server(i).ZooKeeperAddr())
		if got := err == nil && r.SessionID != 0; got != want {
			t.Errorf("%s: server %d responded %+v, %v", when, i+1, r, err)
		}
		_ = c.Cut()
	}
	testkit.Eventually(t, "the problems to be right "+when, func() bool {
		pending := func(p health.Problem) bool { return p.Code == health.ImportPending }
		return slices.ContainsFunc(cluster.Server(0).Status().Problems, pending) != want
	})
}

func restart(cluster *servertest.Cluster, i int) {
	cluster.Stop(i)
	cluster.Run(i)
	cluster.WaitReady(i)
}

func copyOf(paths ...string) *Copy {
	nodes := []*znode.Record{{Path: "/"}}
	for _, path := range paths {
		nodes = append(nodes, &znode.Record{Path: path, Czxid: 9, Mzxid: 9, Pzxid: 9})
	}
	return &Copy{Zxid: 9, all: slices.Values(nodes)}
}

func TestEnsembleAwaitsImport(t *testing.T) {
	cluster := startAwaiting(t, 3, 1, 2) // the third machine has no ZooKeeper files
	cl := cluster.Client(t)
	expectServing(t, cluster, "at first", false)

	if err := admin.ChangeQuota(t.Context(), cl, "/a", func(q *access.Quota) { q.Nodes.Soft = 1 }); err != nil {
		t.Fatal(err)
	}
	if err := Ready(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	expectServing(t, cluster, "with only the service's own nodes", false)

	finish, err := copyOf("/a").Stage(t.Context(), cl, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	expectServing(t, cluster, "during the import", false)
	restart(cluster, 0)
	expectServing(t, cluster, "after a restart during the import", false)

	if err := finish(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectServing(t, cluster, "after the import", true)

	if err := cl.Delete(t.Context(), "/a"); err != nil {
		t.Fatal(err)
	}
	restart(cluster, 0)
	expectServing(t, cluster, "after deleting every node and restarting", true)
}

func TestAbortedImportKeepsWaiting(t *testing.T) {
	cluster := startAwaiting(t, 1, 1)
	cl := cluster.Client(t)
	if _, err := copyOf("/a").Stage(t.Context(), cl, func(int) {}); err != nil {
		t.Fatal(err)
	}
	if err := cl.Delete(t.Context(), "/a"); err != nil {
		t.Fatal(err)
	}
	expectServing(t, cluster, "after deleting the nodes of an unfinished import", false)
	write(t, copyOf("/b"), cl)
	expectServing(t, cluster, "after another import", true)
}

func TestServerWithoutZooKeeperSettingsAwaitsImport(t *testing.T) {
	cluster := servertest.Start(t, 2, func(c *server.Config) {
		if c.ID == 1 {
			c.ZooKeeperAddr, c.ZooKeeper.AwaitImport, c.ZooKeeper.ImportCommand = "127.0.0.1:0", true, "coxswain import"
		}
	})
	cl := cluster.Client(t, func(c *client.Config) { c.Servers = cluster.Addrs()[1:] })
	testkit.Eventually(t, "the second server to reject a create", func() bool {
		// The check fails the transaction, so that it cannot end the wait before the first probe.
		_, err := cl.Multi(t.Context(), client.CreateOp("/smoke", nil), client.CheckOp("/absent"))
		return errors.Is(err, client.ErrBadArguments)
	})
}

func TestEmptyImportEndsWait(t *testing.T) {
	cluster := startAwaiting(t, 1, 1)
	nodes, cl := copyOf(), cluster.Client(t)
	write(t, nodes, cl)
	expectSame(t, nodes, cl)
	expectServing(t, cluster, "after the import", true)
}

func TestClusterThatHadNodesDoesNotWait(t *testing.T) {
	cluster := startAwaiting(t, 3, 1)
	cluster.Stop(0) // the others accept creates while the only server with old data is away
	cl := cluster.Client(t)
	testkit.Eventually(t, "a create to succeed", func() bool {
		_, _, err := cl.Create(t.Context(), "/a", nil)
		return err == nil
	})
	if err := cl.Delete(t.Context(), "/a"); err != nil {
		t.Fatal(err)
	}
	cluster.Run(0)
	cluster.Agree()
	expectServing(t, cluster, "after a restart", true)
}

func TestEnsembleWithoutZooKeeperDataDoesNotWait(t *testing.T) {
	expectServing(t, startAwaiting(t, 3), "at first", true)
}
