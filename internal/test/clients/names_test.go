//go:build interop && linux

package clients_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// silentNameServer is a loopback address on which the test receives queries and never responds.
const silentNameServer = "127.0.53.53"

// TestCrowdSurvivesSilentNameServers lets the program know the servers by name, in a mount namespace of
// its own. The names then leave its hosts file, so that every lookup waits for the name server.
func TestCrowdSurvivesSilentNameServers(t *testing.T) {
	for _, language := range languages {
		t.Run(language, func(t *testing.T) {
			silent, err := net.ListenPacket("udp", silentNameServer+":53")
			if err != nil {
				t.Fatalf("this test needs root: %v", err)
			}
			defer silent.Close()
			c := newCrowd(t, 20, 10)
			var servers []string
			entries := ""
			for i, addr := range c.cluster.http {
				name := fmt.Sprintf("server%d.localhost", i+1) // a loopback port accepts no other name without a login
				servers = append(servers, strings.Replace(addr, "127.0.0.1", name, 1))
				entries += "127.0.0.1 " + name + "\n"
			}
			dir := t.TempDir()
			hosts, resolvConf := filepath.Join(dir, "hosts"), filepath.Join(dir, "resolv.conf")
			check(t, os.WriteFile(hosts, []byte(entries), 0o600))
			check(t, os.WriteFile(resolvConf, []byte("nameserver "+silentNameServer+"\n"), 0o600))
			const mount = `mount --bind "$0" /etc/hosts && mount --bind "$1" /etc/resolv.conf && shift && exec "$@"`
			c.start(language, servers, "unshare", "--mount", "sh", "-c", mount, hosts, resolvConf)
			c.await("watching")
			c.awaitWaiters()
			check(t, os.Truncate(hosts, 0))

			killed := c.serverInUse()
			check(t, c.cluster.Kill(killed))
			c.change("kill")
			check(t, errors.Join(c.cluster.Run(killed), c.cluster.WaitReady(c.ctx, killed)))
			c.freeze(c.serverInUse())
			c.finish()
			check(t, silent.SetReadDeadline(time.Now().Add(time.Second)))
			if _, _, err := silent.ReadFrom(make([]byte, 512)); err != nil {
				t.Errorf("the name server received no query: %v", err)
			}
		})
	}
}
