package servertest_test

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/znode"
)

// A ZooKeeper client has a session before its login shows that its namespace is full.
func TestRejectedZooKeeperLoginGainsNoPriorityByReconnecting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, _, _ := withNamespaces(t, 2, func(c *server.Config) {
			c.ZooKeeperAddr, c.MemoryLimit = "127.0.0.1:0", overload.MemoryLimitMin
			c.ReadHeap = func() overload.Heap { return overload.Heap{Collections: 1, Live: 36 << 20} }
		})
		time.Sleep(time.Second) // virtual; the servers notice the namespaces
		newClient := func() *juteclient.Client { return &juteclient.Client{Timeout: time.Minute, Dial: cluster.DialContext} }
		logIn := func(c *juteclient.Client, server int) error {
			wantError(t, errorOf(c.Connect(cluster.Server(server).ZooKeeperAddr())), nil)
			t.Cleanup(func() { _ = c.Cut() })
			return errorOf(c.Do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("pay:pay:token")}))
		}
		established := func(request jute.Request) *juteclient.Client {
			c := newClient()
			wantError(t, logIn(c, 1), nil)
			wantError(t, errorOf(c.Do(request)), nil)
			_ = c.Cut()
			return c
		}
		watcher := established(jute.Request{Op: jute.OpExists, Path: "/namespaces/pay", Watch: true})
		holder := established(jute.Request{Op: jute.OpCreate, Path: "/namespaces/pay/lock", Mode: znode.ModeEphemeral, ACL: []jute.ACL{jute.OpenACL}})
		holder.LastZxid = 0 // as if another process had taken over the session

		rejected := newClient()
		for logIn(rejected, 0) == nil {
			rejected = newClient()
		}
		_ = rejected.Cut()
		if logIn(rejected, 0) == nil {
			t.Error("a new client was admitted like a session that fails over")
		}
		wantError(t, logIn(watcher, 0), nil)
		wantError(t, logIn(holder, 0), nil)
	})
}
