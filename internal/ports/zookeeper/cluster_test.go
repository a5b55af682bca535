package zookeeper_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

func startEnsemble(t *testing.T) *servertest.Cluster {
	return servertest.Start(t, 3, func(c *server.Config) {
		c.ZooKeeperAddr, c.ZooKeeper.ReadOnly, c.ZooKeeper.SessionTimeoutMin = "127.0.0.1:0", true, time.Minute
	})
}

// attach connects c to s, retrying until s is in the wanted mode.
func attach(t *testing.T, c *juteclient.Client, s *server.Server, readOnly bool) {
	t.Helper()
	for id, deadline := c.Session, time.Now().Add(time.Minute); time.Now().Before(deadline); _ = c.Cut() {
		if r, err := c.Connect(s.ZooKeeperAddr()); err == nil && r.ReadOnly == readOnly {
			if id != 0 && r.SessionID != id || r.TimeoutMS != 60_000 {
				t.Fatalf("session %x: got %+v", id, r)
			}
			t.Cleanup(func() { _ = c.Cut() })
			return
		}
	}
	t.Fatalf("no connection with read-only = %v", readOnly)
}

func expect(t *testing.T, c *juteclient.Client, r jute.Request, want jute.Code) *juteclient.Reply {
	t.Helper()
	reply, err := c.Do(r)
	if err != nil || reply.Code != want {
		t.Fatalf("%v: got %+v, %v; want %v", r.Op, reply, err, want)
	}
	return reply
}

var (
	writeRoot = jute.Request{Op: jute.OpSetData, Path: "/", Version: -1}
	syncRoot  = jute.Request{Op: jute.OpSync, Path: "/"}
)

// The watcher never advances its zxid, like an idle Java client.
func TestReconnectNeverRepeatsEvents(t *testing.T) {
	cluster, watcher, writer := startEnsemble(t), new(juteclient.Client), new(juteclient.Client)
	attach(t, writer, cluster.Server(0), false)
	restore := jute.Request{Op: jute.OpSetWatches2, Since: expect(t, writer, writeRoot, 0).Zxid, RecursivePaths: []string{"/"}}
	var got, want []znode.Zxid
	random, previous := rand.New(rand.NewPCG(1, 1)), 0
	for i := range 12 {
		missed, next := expect(t, writer, writeRoot, 0).Zxid, random.IntN(2)
		if i == 0 {
			want = append(want, missed)
		}
		attach(t, watcher, cluster.Server(next), false)
		unwatched := expect(t, writer, writeRoot, 0).Zxid
		expect(t, watcher, restore, 0)
		want = append(want, unwatched, expect(t, writer, writeRoot, 0).Zxid)
		expect(t, watcher, syncRoot, 0)
		for _, n := range watcher.Notified {
			// The same server replays the missed event, unless it went to the dead connection.
			if n.Zxid != missed || i == 0 || next != previous {
				got = append(got, n.Zxid)
			}
		}
		watcher.Notified, previous = nil, next
		_ = watcher.Cut()
	}
	if !slices.Equal(got, want) {
		t.Errorf("got events %v, want %v", got, want)
	}
}

func TestReadOnlyMode(t *testing.T) {
	if testing.Short() {
		t.Skip("detecting the loss of quorum takes seconds")
	}
	cluster, c := startEnsemble(t), &juteclient.Client{ReadOnly: true}
	s := cluster.Server(0)
	login, read := jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("a:b")}, jute.Request{Op: jute.OpGetData, Path: "/a"}
	attach(t, c, s, false)
	expect(t, c, login, 0)
	expect(t, c, jute.Request{Op: jute.OpCreate, Path: "/a", ACL: []jute.ACL{{Perms: 31, Scheme: "auth"}}}, 0)
	cluster.Stop(1)
	cluster.Stop(2)

	attach(t, c, s, true)
	expect(t, c, read, jute.CodeNoAuth)
	expect(t, c, login, 0)
	expect(t, c, read, 0)
	expect(t, c, writeRoot, jute.CodeNotReadOnly)
	expect(t, c, syncRoot, jute.CodeNotReadOnly)
	if response, _ := s.ZooKeeperCommand("isro"); response["read_only"] != true {
		t.Errorf("isro: got %v", response)
	}
	strict := new(juteclient.Client)
	if r, err := strict.Connect(s.ZooKeeperAddr()); err == nil {
		t.Errorf("served a client that did not request read-only mode: %+v", r)
	}

	cluster.Run(1)
	attach(t, strict, s, false)
	if _, err := c.Do(read); err == nil {
		t.Error("the read-only connection outlived the outage")
	}
	attach(t, c, s, false)
	expect(t, c, writeRoot, 0)
}

func TestEnsembleReports(t *testing.T) {
	s, c := startEnsemble(t).Server(0), new(juteclient.Client)
	attach(t, c, s, false)
	config := string(expect(t, c, jute.Request{Op: jute.OpGetData, Path: "/zookeeper/config"}, 0).Data)
	if strings.Count(config, ":participant\n") != 3 || !strings.HasSuffix(config, "version=0") {
		t.Errorf("/zookeeper/config: got %q", config)
	}
	if m, _ := s.ZooKeeperCommand("mntr"); m["error"] != nil || m["quorum_size"] != 3 || m["avg_latency"] == 0.0 {
		t.Errorf("mntr: got %v", m)
	}
	if _, known := s.ZooKeeperCommand("snapshot"); known {
		t.Error("snapshot is served")
	}
}
