package server

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/server/internal/redirect"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// wantRedirect checks that the server closes c's connection after redirect.Delay.
func wantRedirect(t *testing.T, c *juteclient.Client) {
	t.Helper()
	start := time.Now()
	_, err := c.Frame()
	if waited := time.Since(start); err == nil || waited < redirect.Delay/2 || waited > redirect.Delay {
		t.Fatalf("got %v after %v, want a closed connection after %v", err, waited, redirect.Delay)
	}
}

func TestRestoredWatchesAreExemptFromMaxWatches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t, func(c *Config) { c.WatchesMax = 1 })
		watch := func(path string) jute.Request { return jute.Request{Op: jute.OpExists, Path: path, Watch: true} }
		java, kazoo, native, other := openJute(t, s), openJute(t, s), open(t, s), openJute(t, s)
		do(t, other, watch("/other"), jute.CodeNoNode)

		reconnect(t, s, java)
		do(t, java, jute.Request{Op: jute.OpSetWatches2, ExistPaths: []string{"/a"}, PersistentPaths: []string{"/b"}}, jute.CodeOK)
		reconnect(t, s, kazoo)
		do(t, kazoo, watch("/a"), jute.CodeNoNode)
		native, _ = native.resume(s)
		native.done(wire.Request{Kind: wire.SetWatches, ExistPaths: []string{"/a"}})

		do(t, java, watch("/new"), jute.CodeSystemError)
		do(t, java, jute.Request{Op: jute.OpCreate, Path: "/lock", Mode: znode.ModeEphemeral, ACL: openToAll}, jute.CodeOK)
		do(t, java, watch("/lock"), jute.CodeOK)
	})
}

func TestClientWhoseWatchesDoNotFitReleasesLocksAndMissesNoEvent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t, withSmallMemory)
		c, writer := openJute(t, s), open(t, s)
		writer.done(create("/watched"))
		since := do(t, c, jute.Request{Op: jute.OpCreate, Path: "/lock", Mode: znode.ModeEphemeral, ACL: openToAll}, jute.CodeOK).Zxid
		writer.done(set("/watched"))
		reconnect(t, s, c)
		full := fillMemory(s, budget.Restore)

		// go-zookeeper sends other requests between its batches, and keeps the zxid of the last response.
		read := jute.Request{Op: jute.OpGetData, Path: "/watched"}
		lastBatch := jute.Request{Op: jute.OpSetWatches, Since: since, DataPaths: []string{"/watched"}}
		do(t, c, read, jute.CodeOK)
		for _, step := range []struct {
			request jute.Request
			want    jute.Code
		}{
			{jute.Request{Op: jute.OpSetWatches, Since: since, ExistPaths: existsWatches("a").ExistPaths}, jute.CodeOK},
			{lastBatch, jute.CodeOK},
			{read, jute.CodeConnectionLoss},
			{jute.Request{Op: jute.OpPing}, jute.CodeOK},
			{jute.Request{Op: jute.OpReconfig}, jute.CodeNoAuth},
			{jute.Request{Op: jute.OpDelete, Path: "/lock", Version: -1}, jute.CodeOK},
		} {
			if got := do(t, c, step.request, step.want).Zxid; got != since {
				t.Errorf("%v moved the client from zxid %v to %v", step.request.Op, since, got)
			}
		}
		wantRedirect(t, c)

		full.Close()
		reconnect(t, s, c)
		do(t, c, lastBatch, jute.CodeOK)
		if len(c.Notified) != 1 || c.Notified[0].Path != "/watched" {
			t.Errorf("got events %+v", c.Notified)
		}
	})
}

// aiozk reconnects one session timeout after its last response.
func TestSessionTimeoutStartsAtTheRedirect(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t, withSmallMemory)
		c := openJute(t, s)
		reconnect(t, s, c)
		fillMemory(s, budget.Restore)
		do(t, c, jute.Request{Op: jute.OpSetWatches, ExistPaths: existsWatches("a").ExistPaths}, jute.CodeOK)
		time.Sleep(10*time.Second + redirect.Delay*9/10) // c's session timeout is 10 s
		reconnect(t, s, c)
	})
}
