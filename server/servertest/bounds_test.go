package servertest_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// peerRTT is the round-trip time between servers at which these tests check the manual's bounds.
const peerRTT = 80 * time.Millisecond

func startDistant(t *testing.T, options ...servertest.Option) *servertest.Cluster {
	cluster := servertest.StartVirtual(t, 3, options...)
	cluster.DelayPeers(peerRTT / 2)
	return cluster
}

// wantDeletion checks that path is deleted between least and most from now.
func wantDeletion(t *testing.T, c *client.Client, path string, least, most time.Duration) {
	t.Helper()
	began := time.Now()
	testkit.Within(t, most, "the deletion of "+path, func() bool {
		_, found, err := c.Exists(t.Context(), path, client.AtLevel(client.Session))
		must(t, err)
		return !found
	})
	if took := time.Since(began); took < least {
		t.Errorf("%s was deleted after %v, want at least %v", path, took, least)
	}
}

func TestDelayPeersSlowsCommits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		c := cluster.Client(t, on(cluster, cluster.Leader()))
		for _, rtt := range []time.Duration{peerRTT, 0} {
			cluster.DelayPeers(rtt / 2)
			time.Sleep(2 * time.Second) // virtual; the servers measure their links
			began := time.Now()
			created(t, c, "/n-", "", client.Sequential())
			if took := time.Since(began); took < rtt || took > 2*rtt+10*time.Millisecond {
				t.Errorf("a write takes %v at an RTT of %v", took, rtt)
			}
		}
	})
}

func TestNodesExpireOnTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startDistant(t).Client(t)
		_, _, err := c.Create(t.Context(), "/a/b/c", nil, client.ContainerParents())
		must(t, errors.Join(err, c.Delete(t.Context(), "/a/b/c")))
		wantDeletion(t, c, "/a", 0, time.Second+4*peerRTT)

		const ttl = 2 * time.Second
		created(t, c, "/ttl", "", client.TTL(ttl))
		wantDeletion(t, c, "/ttl", ttl, ttl+700*time.Millisecond+3*peerRTT)
	})
}

func TestTokenExpiresOnTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const lifetime = 3 * time.Second
		cluster, root := withUsers(t, 3, map[string]string{"worker": "admin"})
		cluster.DelayPeers(peerRTT / 2)
		began := time.Now()
		token, err := admin.UsersOf(root).NewToken(t.Context(), "worker", "brief", lifetime)
		must(t, err)
		deadline := within(t, lifetime+500*time.Millisecond)
		_, changed := cluster.Client(t, func(c *client.Config) { c.Token = token }).State()
		select {
		case <-changed:
		case <-deadline.Done():
			t.Error("an idle connection outlives its token")
		}
		if took := time.Since(began); took < lifetime {
			t.Errorf("the connection was closed after %v", took)
		}
	})
}

func TestBackupsKeepTheirInterval(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const every = 5 * time.Second
		dir := t.TempDir()
		c := startDistant(t, func(c *server.Config) { c.BackupDir, c.BackupEvery = dir, every }).Client(t)
		count := func() int {
			files, err := os.ReadDir(dir)
			must(t, err)
			return len(files)
		}
		for range 3 {
			time.Sleep(time.Second) // virtual; the previous backup completes
			before, deadline := count(), within(t, every)
			created(t, c, "/n-", "", client.Sequential())
			testkit.Until(deadline, t, "the next backup", func() bool { return count() > before })
		}
	})
}
