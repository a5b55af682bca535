package mirror

import (
	"errors"
	"os"
	"testing"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/etcd"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// Positions survive a restart, and fail if the server starts on a copy that lacks them.
func TestPositionsAfterRestartAndOldCopy(t *testing.T) {
	var dir string
	source := servertest.Start(t, 1, func(c *server.Config) { dir, c.EtcdAddr = c.DataDir, "127.0.0.1:0" })
	target, old, ctx := servertest.Start(t, 1), t.TempDir(), t.Context()
	dialEtcd := func() *clientv3.Client {
		port := etcd.Serve(source.Server(0).Etcd(), zerolog.Nop())
		t.Cleanup(func() { port.Close(ctx) })
		return protocols["etcd"](t, []string{source.Server(0).EtcdAddr()}).(etcdClient).Client
	}
	put := func(keys *clientv3.Client, value string) int64 {
		r, err := keys.Put(ctx, "k", value)
		must(t, err)
		return r.Header.Revision
	}
	firstEvent := func(c *client.Client, since client.Zxid) client.Event {
		w, err := c.AddWatch(ctx, root, client.Recursive(), client.Since(since))
		must(t, err)
		return <-w.C()
	}

	c, standby := source.Client(t), target.Client(t)
	create(t, c, root)
	keptZxid, keptRevision := c.LastZxid(), put(dialEtcd(), "kept")
	m := start(t, sideOf(configOf(source)), sideOf(configOf(target)))
	awaitNode(t, standby, root, true)
	source.Stop(0)
	must(t, os.CopyFS(old, os.DirFS(dir)))

	source.Run(0)
	keys := dialEtcd()
	create(t, c, root+"/lost")
	lostZxid, lostRevision := c.LastZxid(), put(keys, "lost")
	awaitNode(t, standby, root+"/lost", true)
	if e := firstEvent(c, keptZxid); e.Path != root+"/lost" {
		t.Errorf("after a restart, a watch gets %+v", e)
	}
	if r := <-keys.Watch(ctx, "k", clientv3.WithRev(keptRevision+1)); len(r.Events) != 1 {
		t.Errorf("after a restart, an etcd watch gets %+v", r)
	}

	source.Stop(0)
	must(t, os.RemoveAll(dir))
	must(t, os.CopyFS(dir, os.DirFS(old)))
	source.Run(0)
	keys, c = dialEtcd(), source.Client(t)
	if revision := put(keys, "new"); revision <= lostRevision {
		t.Errorf("revision %d follows %d", revision, lostRevision)
	}
	if e := firstEvent(c, lostZxid); e.Type != client.EventGap {
		t.Errorf("a watch from a lost zxid gets %+v", e)
	}
	compacted := <-keys.Watch(ctx, "k", clientv3.WithRev(lostRevision+1))
	if compacted.CompactRevision <= lostRevision {
		t.Fatalf("an etcd watch from a lost revision gets %+v", compacted)
	}
	if r := <-keys.Watch(ctx, "k", clientv3.WithRev(compacted.CompactRevision)); len(r.Events) != 1 {
		t.Errorf("an etcd watch from the compaction revision gets %+v", r)
	}
	if _, err := keys.Get(ctx, "k", clientv3.WithRev(lostRevision)); !errors.Is(err, rpctypes.ErrCompacted) {
		t.Errorf("a read at a lost revision returns %v", err)
	}
	if r, err := keys.Get(ctx, "k", clientv3.WithRev(keptRevision)); err != nil || string(r.Kvs[0].Value) != "kept" {
		t.Errorf("a read at a kept revision returns %v, %v", r, err)
	}
	if err := m.wait(); !errors.Is(err, ErrOtherSource) {
		t.Errorf("the mirror returns %v", err)
	}
	awaitNode(t, standby, root+"/lost", true)
}
