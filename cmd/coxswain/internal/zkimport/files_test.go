package zkimport

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute/datadir"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

// someFiles are those of a ZooKeeper 3.8 server.
var someFiles fs.FS = os.DirFS("../../../../internal/ports/zookeeper/jute/datadir/testdata/3.8")

// newCluster starts a cluster that can import.
func newCluster(t *testing.T) (*servertest.Cluster, *client.Client) {
	t.Helper()
	cluster := servertest.Start(t, 1)
	return cluster, cluster.Client(t)
}

func write(t *testing.T, c *Copy, cl *client.Client) {
	t.Helper()
	if err := c.Write(t.Context(), cl, func(int) {}); err != nil {
		t.Fatal(err)
	}
}

func expectSame(t *testing.T, c *Copy, cl *client.Client) {
	t.Helper()
	differences, count, err := c.Compare(t.Context(), cl, 10)
	if err != nil || count > 0 {
		t.Errorf("%d differences: %v, %v", count, differences, err)
	}
}

func TestFilesOfAServer(t *testing.T) {
	tree, err := datadir.Load(someFiles, someFiles)
	if err != nil {
		t.Fatal(err)
	}
	nodes := FromFiles(tree)
	if problems, count := nodes.Problems(10); count > 0 {
		t.Fatal(problems)
	}
	_, cl := newCluster(t)
	write(t, nodes, cl)
	expectSame(t, nodes, cl)
	t.Run("once more changes nothing", func(t *testing.T) {
		write(t, nodes, cl)
		expectSame(t, nodes, cl)
	})
	t.Run("zxids go on", func(t *testing.T) {
		_, stat, err := cl.Create(t.Context(), "/new", nil)
		if err != nil || stat.Czxid <= nodes.Zxid {
			t.Errorf("czxid %v after %v, %v", stat.Czxid, nodes.Zxid, err)
		}
	})
	t.Run("a difference is named", func(t *testing.T) {
		differences, count, err := nodes.Compare(t.Context(), cl, 10)
		if err != nil || count != 1 || differences[0].String() != "/new: is only in the cluster" {
			t.Errorf("%d differences: %v, %v", count, differences, err)
		}
	})
	t.Run("nodes of others are never mixed with it", func(t *testing.T) {
		if err := nodes.Write(t.Context(), cl, func(int) {}); !errors.Is(err, client.ErrNotEmpty) {
			t.Error(err)
		}
	})
}

func TestAnInterruptedImportGoesOn(t *testing.T) {
	const count = 2500
	c := &Copy{Zxid: 9, all: func(yield func(*znode.Record) bool) {
		if !yield(&znode.Record{Path: "/"}) {
			return
		}
		for i := range count {
			if !yield(&znode.Record{Path: fmt.Sprintf("/%06d", i), Czxid: 9, Mzxid: 9, Pzxid: 9}) {
				return
			}
		}
	}}
	_, cl := newCluster(t)
	ctx, interrupt := context.WithCancel(t.Context())
	err := c.Write(ctx, cl, func(nodes int) {
		if nodes == count-1 { // two parts were written
			interrupt()
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if _, missing, err := c.Compare(t.Context(), cl, 0); err != nil || missing == 0 || missing == count {
		t.Fatalf("%d nodes are missing, %v", missing, err)
	}
	if err := Ready(t.Context(), cl); !errors.Is(err, client.ErrNotEmpty) {
		t.Error(err)
	}
	write(t, c, cl)
	expectSame(t, c, cl)
}
