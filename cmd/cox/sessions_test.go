package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestSessionsShowWatchesOfAllServers(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 3)
	for i, addr := range cluster.Addrs() {
		c := cluster.Client(t, func(c *client.Config) { c.Servers, c.Name = []string{addr}, fmt.Sprint("app", i) })
		for n := range 10 * i {
			if _, err := c.AddWatch(t.Context(), fmt.Sprint("/node", n)); err != nil {
				t.Fatal(err)
			}
		}
	}
	expect := func(pattern string, args ...string) {
		t.Helper()
		testkit.Eventually(t, pattern, func() bool { // servers cache the counts
			_, stdout, _ := cox(cluster, "", args...)
			return regexp.MustCompile(pattern).MatchString(stdout)
		})
	}
	expect(`^id .* watches +memory +name\n.* 20 +\d{4} B +app2\n.* 10 +\d{4} B +app1\n.* 0 +0 B +app0\n`, "sessions", "--watches")
	expect(`^\{"id":"0x\w+","name":"app2",.*"watches":20,"watch_bytes":\d{4}\}\n`, "--json", "sessions", "--watches")
	if _, stdout, _ := cox(cluster, "", "--json", "sessions"); strings.Contains(stdout, "watch") {
		t.Errorf("without --watches: %s", stdout)
	}

	cluster.Stop(2)
	testkit.Eventually(t, "the stopped server is missing", func() bool {
		servers, err := client.Watchers(t.Context(), client.Config{Servers: cluster.Addrs()[:2]})
		_, listed := servers[3]
		return err == nil && len(servers) == 2 && !listed
	})
}

func TestUnreportedWatchesAreUnknown(t *testing.T) {
	usage := watchUsage{
		sessions: map[client.SessionID]*health.Watcher{7: {Watches: 2, Bytes: 400}},
		complete: map[uint64]bool{1: true, 2: false},
	}
	var clients []listedClient
	for _, e := range []client.SessionEntry{{ID: 5, Server: 1}, {ID: 6, Server: 2}, {ID: 7, Server: 2}, {ID: 8, Server: 3}} {
		clients = append(clients, usage.of(e))
	}
	sortByWatchMemory(clients)
	var got []string
	for _, l := range clients {
		got = append(got, fmt.Sprint(uint64(l.ID), l.watchColumns()))
	}
	if want := "7 [2 400 B], 6 [unknown unknown], 8 [unknown unknown], 5 [0 0 B]"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
