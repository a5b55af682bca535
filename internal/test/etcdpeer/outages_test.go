//go:build interop

package etcdpeer

import (
	"context"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// onBoth runs a scenario on etcd and on coxswain, each with a leader and two followers.
func onBoth(t *testing.T, scenario func(t *testing.T, s servers, clients []*clientv3.Client, leader int)) {
	run := func(t *testing.T, s servers, addrs []string) {
		var clients []*clientv3.Client
		leader := 0
		for i, addr := range addrs {
			c := dial(t, addr)
			put(t, c, "key", "first")
			if status := must(c.Status(t.Context(), addr)); status.Leader == status.Header.MemberId {
				leader = i
			}
			clients = append(clients, c)
		}
		scenario(t, s, clients, leader)
	}
	t.Run("etcd", func(t *testing.T) {
		c := startEtcdCluster(t, 3, "--snapshot-count", "10", "--snapshot-catchup-entries", "5")
		run(t, c, c.addrs)
	})
	t.Run("coxswain", func(t *testing.T) {
		c, addrs := startCoxswain(t, "--history-size", "512MiB", "--memory-limit", "8GiB")
		run(t, c, addrs)
	})
}

func put(t *testing.T, c *clientv3.Client, key, value string) (revision int64) {
	return retry(t, func() (*clientv3.PutResponse, error) { return c.Put(t.Context(), key, value) }).Header.Revision
}

func TestInteropTimedOutWriteStaysFailed(t *testing.T) {
	onBoth(t, func(t *testing.T, s servers, clients []*clientv3.Client, leader int) {
		alone, other := (leader+1)%3, (leader+2)%3
		must(0, s.Kill(leader))
		must(0, s.Kill(other))
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		if _, err := clients[alone].Put(ctx, "key", "old"); err == nil {
			t.Fatal("a put succeeded without a quorum")
		}
		must(0, s.Pause(alone))
		must(0, s.Run(leader))
		must(0, s.Run(other))
		put(t, clients[leader], "key", "new")
		must(0, s.Resume(alone))
		put(t, clients[alone], "later", "")
		if got := must(clients[alone].Get(t.Context(), "key")).Kvs[0].Value; string(got) != "new" {
			t.Errorf("the key is %q", got)
		}
	})
}

func TestInteropFollowerCatchesUpFromSnapshot(t *testing.T) {
	onBoth(t, func(t *testing.T, s servers, clients []*clientv3.Client, leader int) {
		away := (leader + 1) % 3
		write := func(mib int) {
			for range mib {
				put(t, clients[leader], "other", strings.Repeat("x", 1<<20))
			}
		}
		// coxswain takes a snapshot every 64 MiB, which here holds the newest 64 MiB of history.
		must(0, s.Kill(away))
		write(90)
		first := put(t, clients[leader], "key", "1")
		put(t, clients[leader], "key", "2")
		write(50)
		must(0, s.Run(away))
		put(t, clients[away], "later", "")
		if r := <-clients[away].Watch(t.Context(), "key", clientv3.WithRev(first+1)); len(r.Events) != 1 || string(r.Events[0].Kv.Value) != "2" {
			t.Errorf("the watch got %v and the error %v", r.Events, r.Err())
		}
		if r, err := clients[away].Get(t.Context(), "key", clientv3.WithRev(first)); err != nil || string(r.Kvs[0].Value) != "1" {
			t.Errorf("the read got %v and the error %v", r, err)
		}
	})
}
