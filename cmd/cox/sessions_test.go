package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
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
