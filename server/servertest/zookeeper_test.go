package servertest_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// startZooKeeper starts a cluster for clients of ZooKeeper.
func startZooKeeper(t *testing.T, servers int) *servertest.Cluster {
	c := servertest.StartVirtual(t, servers, func(c *server.Config) { c.ZooKeeperAddr = "127.0.0.1:0" })
	return c
}

var openToAll = []jute.ACL{jute.OpenACL}

// attach connects to one server after the other, as the clients of ZooKeeper do, until one attaches the session. It reports false if that has
// expired.
func attach(t *testing.T, c *servertest.Cluster, client *juteclient.Client) bool {
	client.Dial = c.DialContext
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		s := c.Server(rand.IntN(c.Len()))
		if s == nil {
			continue
		}
		if response, err := client.Connect(s.ZooKeeperAddr()); err == nil {
			return response.SessionID != 0
		}
	}
	t.Error("no server attaches the session")
	return false
}

// TestWritesAreDecidedWhenAClientOfZooKeeperConnectsAgain: its connections are cut between any two frames, and servers die. Then it does not
// know what became of its last writes. When it has connected again it can look: what has not happened by then never will, nothing happens
// twice, and no write is answered with the reply of another one.
func TestWritesAreDecidedWhenAClientOfZooKeeperConnectsAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		clients, rounds := 8, 100
		if testing.Short() {
			rounds = 25
		}
		c := startZooKeeper(t, 3)
		c.Delay(5 * time.Millisecond) // so that more writes are under way when a client moves
		var running sync.WaitGroup
		for i := range clients {
			w := &cutWriter{t: t, cluster: c, dir: fmt.Sprintf("/writer-%d", i), decided: map[string]bool{}}
			running.Go(func() {
				for range rounds {
					if !w.round() {
						return
					}
				}
				if attach(t, c, &w.client) {
					w.look()
					_ = w.client.Cut()
				}
			})
		}
		for i := range 2 {
			c.Kill(i)
			c.Run(i)
		}
		running.Wait()
	})
}

type cutWriter struct {
	t       *testing.T
	cluster *servertest.Cluster
	client  juteclient.Client
	dir     string
	next    int
	unknown []string        // writes since the last look
	decided map[string]bool // whether a write has happened
}

// round connects, looks what has become of the writes before, sends some more, reads some answers and cuts the connection.
func (w *cutWriter) round() bool {
	if !attach(w.t, w.cluster, &w.client) {
		w.t.Errorf("%s: the session has expired", w.dir)
		return false
	}
	defer w.client.Cut()
	if w.next == 0 {
		if _, err := w.client.Do(jute.Request{Op: jute.OpCreate, Path: w.dir, ACL: openToAll}); err != nil {
			return true
		}
	}
	if !w.look() {
		return !w.t.Failed()
	}
	var sent []*jute.Request
	for range 1 + rand.IntN(6) {
		w.next++
		r := &jute.Request{Op: jute.OpCreate, Path: fmt.Sprintf("%s/%06d-", w.dir, w.next), Mode: znode.ModePersistentSequential, ACL: openToAll}
		w.unknown = append(w.unknown, r.Path)
		if w.client.Send(r) != nil {
			return true
		}
		sent = append(sent, r)
	}
	for _, r := range sent[:rand.IntN(len(sent)+1)] {
		reply, err := w.client.Receive(r)
		if err != nil {
			return true
		}
		if reply.Code != jute.CodeOK || !strings.HasPrefix(reply.Path, r.Path) {
			w.t.Errorf("the creation of %s is answered with %v %s", r.Path, reply.Code, reply.Path)
			return false
		}
	}
	if rand.IntN(4) == 0 { // in the middle of a frame
		_ = w.client.Write([]byte{0, 0, 0, 60, 0, 0})
	}
	return true
}

// look compares the nodes with what is known of them, and reports false if the connection has broken.
func (w *cutWriter) look() bool {
	if _, err := w.client.Do(jute.Request{Op: jute.OpSync, Path: w.dir}); err != nil {
		return false
	}
	reply, err := w.client.Do(jute.Request{Op: jute.OpGetChildren, Path: w.dir})
	if err != nil {
		return false
	}
	times := map[string]int{}
	for _, name := range reply.Names {
		times[w.dir+"/"+name[:len("000000-")]]++
	}
	for _, path := range w.unknown {
		w.decided[path] = times[path] > 0
	}
	w.unknown = nil
	for path, happened := range w.decided {
		switch n := times[path]; {
		case n > 1:
			w.t.Errorf("%s was created %d times", path, n)
			return false
		case happened != (n == 1):
			w.t.Errorf("%s: the write was decided (happened: %v) when the client had connected again, and now it is the other way", path, happened)
			return false
		}
	}
	return true
}

// TestSessionsOfZooKeeperClientsOutliveALostQuorum: while there is none, clients connect again and again. The newest attempt counts when it is
// back, so no session expires whose client has never given up.
func TestSessionsOfZooKeeperClientsOutliveALostQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startZooKeeper(t, 3)
		const timeout = 4 * time.Second // more than a lease: a server that was cut off has sent its clients away by then
		clients := make([]juteclient.Client, 10)
		for i := range clients {
			clients[i].Timeout = timeout
			if !attach(t, c, &clients[i]) {
				t.Fatal("no session")
			}
		}
		c.Partition([]int{0}, []int{1}, []int{2})
		healed := make(chan struct{})
		time.AfterFunc(2*timeout, func() { c.Heal(); close(healed) })
		var running sync.WaitGroup
		for i := range clients {
			running.Go(func() {
				for lost := true; lost; {
					select {
					case <-healed:
						lost = false
					default:
					}
					_ = clients[i].Cut()
					if !attach(t, c, &clients[i]) {
						t.Errorf("session %x has expired", clients[i].Session)
						return
					}
				}
				_ = clients[i].Cut()
			})
		}
		running.Wait()
	})
}

// Monitoring for ZooKeeper compares the followers of the leader with those that are in sync.
func TestTheLeaderCountsItsFollowers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3, func(c *server.Config) { c.ZooKeeperAddr = "127.0.0.1:0" })
		leader := cluster.Leader()
		monitor := func() string {
			t.Helper()
			socket, err := cluster.DialContext(t.Context(), "tcp", cluster.Server(leader).ZooKeeperAddr())
			must(t, err)
			defer socket.Close()
			_, err = io.WriteString(socket, "mntr")
			must(t, err)
			answer, err := io.ReadAll(socket)
			must(t, err)
			return string(answer)
		}
		counts := func(want string) {
			t.Helper()
			testkit.Eventually(t, want, func() bool { return strings.Contains(monitor(), want) })
		}
		counts("zk_followers\t2\nzk_synced_followers\t2\n")
		cluster.Kill((leader + 1) % 3)
		counts("zk_followers\t1\nzk_synced_followers\t1\n")
	})
}

// A client's session ends with its cluster, but it may bring its last zxid into a new one.
func TestSetWatchesFromBeforeAPromotionFire(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startZooKeeper(t, 1)
		native := c.Client(t)
		_, stat, err := native.Create(t.Context(), "/beside", nil)
		if err != nil {
			t.Fatal(err)
		}
		batch := wire.MirrorBatch{
			Source: wire.Cluster{1}, Path: "/app", From: wire.Checkpoint{Next: "/"}, To: wire.Checkpoint{Zxid: 1}, Current: true,
			Deltas: []znode.Delta{{Op: znode.DeltaPut, Record: znode.Record{Path: "/", Kind: znode.Persistent}}},
		}
		for _, command := range []wire.MirrorCommand{{Action: wire.MirrorStart, Batch: batch}, {Action: wire.MirrorPromote}} {
			command.Path = "/app"
			if err := plumbing.Mirror(t.Context(), native, command); err != nil {
				t.Fatal(err)
			}
		}
		for since, want := range map[znode.Zxid]int{stat.Czxid + 1: 2, native.LastZxid(): 0} {
			var client juteclient.Client
			attach(t, c, &client)
			_, err := client.Do(jute.Request{Op: jute.OpSetWatches, Since: since, DataPaths: []string{"/beside"}, ChildPaths: []string{"/beside"}})
			if err != nil || len(client.Notified) != want {
				t.Errorf("since %v: want %d events, got %v, %v", since, want, client.Notified, err)
			}
			_ = client.Cut()
		}
	})
}

func TestSupersededSubtreeDisconnectsZooKeeperClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startZooKeeper(t, 1)
		native := c.Client(t)
		var client juteclient.Client
		attach(t, c, &client)
		read := jute.Request{Op: jute.OpExists, Path: "/app", Watch: true}
		_, err := client.Do(read)
		must(t, err)
		freeze := wire.MirrorCommand{Action: wire.MirrorFreeze, Path: "/app", Successor: wire.Successor{Cluster: wire.Cluster{1}, Path: "/"}}
		if err := plumbing.Mirror(t.Context(), native, freeze); err != nil {
			t.Fatal(err)
		}
		records, err := plumbing.Mirrors(t.Context(), native, "/app")
		if err != nil {
			t.Fatal(err)
		}
		if err := plumbing.Mirror(t.Context(), native, wire.MirrorCommand{Action: wire.MirrorSupersede, Path: "/app", Settled: records[0].Settled}); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Do(read); err == nil {
			t.Error("the watcher is still connected")
		}
		_ = client.Cut()
		attach(t, c, &client)
		if reply, err := client.Do(read); err != nil || reply.Code != jute.CodeConnectionLoss {
			t.Errorf("a read returns %+v, %v", reply, err)
		}
		_ = client.Cut()
	})
}
