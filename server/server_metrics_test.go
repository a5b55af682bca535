package server_test

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

var (
	sampleLine = regexp.MustCompile(`^([a-z_]+)(\{.*\})? (\S+)$`)
	suffix     = regexp.MustCompile(`_(bucket|sum|count)$`)
)

// scrape returns the samples of all servers, in one text for each metric. It checks that each metric is described, and in one piece.
func scrape(t *testing.T, c *servertest.Cluster) map[string]string {
	t.Helper()
	all := map[string]string{}
	for i := range c.Len() {
		var text strings.Builder
		c.Server(i).WriteMetrics(&text)
		described, kind := "", ""
		seen := map[string]bool{}
		for line := range strings.Lines(text.String()) {
			if f := strings.Fields(line); f[0] == "#" {
				if f[1] == "TYPE" {
					described, kind = f[2], f[3]
					if seen[described] {
						t.Errorf("%s is in two places", described)
					}
					seen[described] = true
				}
				continue
			}
			m := sampleLine.FindStringSubmatch(strings.TrimSpace(line))
			if m == nil {
				t.Errorf("not a sample: %q", line)
				continue
			}
			if kind == "histogram" || kind == "summary" {
				m[1] = suffix.ReplaceAllString(m[1], "")
			}
			if m[1] != described {
				t.Errorf("%s has no description in package measure", m[1])
			}
			all[m[1]] += line
		}
	}
	return all
}

// constant are the metrics of coxswain that do not move in TestMetrics, and why.
var constant = map[string]string{
	"coxswain_election_timeout_seconds":          "grows only on a slow disk or network",
	"coxswain_fsync_seconds":                     "a sync takes no virtual time: TestSlowDisksElectLeader",
	"coxswain_peer_rtt_seconds":                  "nor does a round trip: TestDistantServersReadAndElectLeader",
	"coxswain_writes_held_total":                 "needs contention: TestSchedulingSpansServers",
	"coxswain_sessions_expired_total":            "TestSessionExpiryIsCountedAndLogged",
	"coxswain_mirrors":                           "TestMirrorFailuresAreReported",
	"coxswain_mirror_lag_seconds":                "the same",
	"coxswain_build_info":                        "the release",
	"coxswain_ready":                             "the servers serve all the time",
	"coxswain_requests_in_flight":                "0 whenever nobody waits: TestRequestsInFlight",
	"coxswain_bytes_in_flight":                   "the same",
	"coxswain_large_write_bytes_in_flight":       "0 while no large write is in flight: TestServerIsIdleAfterHangUpAtEachStage",
	"coxswain_connections_per_address":           "without loopback: package overload",
	"coxswain_slow_clients_evicted_total":        "TestBudgetEvictsOnlyClientsThatStopReading",
	"coxswain_handshakes_ousted_total":           "TestTheSilentMakeRoom",
	"coxswain_connection_panics_total":           "conn_panic_test.go",
	"coxswain_audit_log_failing":                 "auditor_test.go",
	"coxswain_watch_gaps_total":                  "needs more changes than the history has: conn_watches_test.go",
	"coxswain_history_from_zxid":                 "the same",
	"coxswain_low_memory":                        "TestMemoryLimit",
	"coxswain_log_snapshots_failed_total":        "needs a full disk: package consensus",
	"coxswain_log_connections_refused_total":     "needs 256 connections: package transport",
	"coxswain_backups_failed_total":              "package archive",
	"coxswain_log_messages_refused_total":        "needs a server of another cluster: package transport",
	"coxswain_token_not_after_seconds":           "TestTokenInUseWarnsBeforeExpiry",
	"coxswain_tls_certificate_not_after_seconds": "the certificate stays",
}

// TestMetrics: every metric that is described is written, and moves when a cluster is used.
func TestMetrics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		tls := consensus.TLSFiles(certificates.NewAuthority(t, "clients").Issue(t, dir, "127.0.0.1"))
		super, backups := filepath.Join(dir, "super"), filepath.Join(dir, "backups")
		if err := errors.Join(os.WriteFile(super, []byte("root:correct horse"), 0o600), os.Mkdir(backups, 0o700)); err != nil {
			t.Fatal(err)
		}
		c := servertest.StartVirtual(t, 3, func(c *server.Config) {
			c.ClientTLS, c.ClientPlaintext, c.SuperUserFile, c.ZooKeeperAddr = tls, true, super, "127.0.0.1:0"
			c.BackupDir, c.BackupEvery, c.SnapshotEntries = backups, time.Second, 20
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		leader := c.Leader()
		if err := c.Server(leader).RaiseLevel(ctx, uint64(state.LevelNewest)); err != nil {
			t.Fatal(err)
		}
		before := scrape(t, c)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		// Clients: requests, watches that continue after what they have missed, a quota, logins, and ZooKeeper's protocol.
		kv := c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("correct horse") })
		_, created, err := kv.Create(ctx, "/app", []byte("hello"))
		must(err)
		_, err = kv.Get(ctx, "/app")
		must(err)
		must(admin.NamespacesOf(kv).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}}))
		must(admin.ChangeQuota(ctx, kv, "/app", func(q *access.Quota) { q.Nodes.Soft = 1 }))
		_, _, err = kv.Create(ctx, "/app/over", nil)
		must(err)
		watch, err := kv.AddWatch(ctx, "/app", client.Recursive(), client.Since(created.Czxid))
		must(err)
		<-watch.C()
		_, err = client.Dial(ctx, client.Config{Servers: c.Addrs(), DialContext: c.DialContext, User: "root", Password: client.NewSecret("wrong")})
		if !errors.Is(err, client.ErrAuthFailed) {
			t.Errorf("a wrong password: %v", err)
		}
		old := juteclient.Client{Dial: c.DialContext}
		_, err = old.Connect(c.Server(leader).ZooKeeperAddr())
		must(err)
		defer old.Cut()
		_, err = old.Do(jute.Request{Op: jute.OpExists, Path: "/app"})
		must(err)

		// Strangers: something that is no TLS on the port for clients, and a browser on the raft port.
		for _, to := range []struct{ addr, text string }{
			{c.Server(leader).ClientAddr(), "\x16\x03\x01\x00\x02no"}, {c.Server(leader).Status().Members["1"], "GET / HTTP/1.1\r\n\r\n"},
		} {
			socket, err := c.DialContext(ctx, "tcp", to.addr)
			must(err)
			_, err = io.WriteString(socket, to.text)
			must(err)
			_, _ = io.Copy(io.Discard, socket) // until the server closes it
			must(socket.Close())
		}

		busy := scrape(t, c)

		// A server that was away needs a snapshot, and another one leads.
		c.Stop(leader)
		for range 60 {
			_, err = kv.Set(ctx, "/app", nil)
			must(err)
		}
		c.Run(leader)
		c.WaitReady(leader)

		// Limits: there is less disk space than the watermark, and one watch too many.
		limits := server.Config{DiskWatermark: 1 << 60, MemoryLimit: 1 << 40, WatchesMax: 1}
		for i := range c.Len() {
			must(c.Server(i).SetLimits(limits))
		}
		if _, err := kv.AddWatch(ctx, "/b"); !errors.Is(err, client.ErrTooMany) {
			t.Errorf("one watch too many: %v", err)
		}
		var after map[string]string
		testkit.Eventually(t, "the servers notice that they are short of disk space", func() bool {
			after = scrape(t, c)
			return strings.Contains(after["coxswain_low_disk"], " 1")
		})
		known := map[string]bool{}
		for _, m := range metric.Descriptions() {
			known[m.Name] = true
			switch why := constant[m.Name]; {
			case strings.HasPrefix(m.Name, "coxswain_dns_"), strings.HasPrefix(m.Name, "coxswain_http_"): // those of package gateway and below
			case strings.HasPrefix(m.Name, "process_pressure_"), strings.HasPrefix(m.Name, "process_cgroup_"): // not on every system
			case after[m.Name] == "":
				t.Errorf("no server writes %s", m.Name)
			case why == "" && strings.HasPrefix(m.Name, "coxswain_") && after[m.Name] == before[m.Name] && busy[m.Name] == before[m.Name]:
				t.Errorf("%s has not moved", m.Name)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(after)) {
			if !known[name] {
				t.Errorf("%s is not described", name)
			}
		}
	})
}
