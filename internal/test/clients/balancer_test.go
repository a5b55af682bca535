//go:build interop && linux

package clients_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// nginxConfig wraps the manual's configuration. Its arguments are a directory, the http part and the limits.
const nginxConfig = `daemon off; master_process off; pid %[1]s/pid;
%[3]s
http {
access_log off; client_body_temp_path %[1]s/a; proxy_temp_path %[1]s/b; fastcgi_temp_path %[1]s/c;
uwsgi_temp_path %[1]s/d; scgi_temp_path %[1]s/e;
%[2]s
}
`

// startBalancer runs a load balancer with the manual's configuration, and returns its address.
func startBalancer(c *crowd, program string) string {
	t := c.t
	manual, err := os.ReadFile("../../../docs/http.md")
	check(t, err)
	_, config, _ := strings.Cut(string(manual), "```"+program+"\n")
	config, rest, _ := strings.Cut(config, "```")
	front, err := ports.Free(1)
	check(t, err)
	config = strings.Replace(config, "10.0.0.9:7184", front[0], 1)
	for i, addr := range c.cluster.http {
		if program == "haproxy" { // here the servers' admin ports differ
			addr += " port " + strings.TrimPrefix(c.cluster.places[i].Admin, "127.0.0.1:")
		}
		config = strings.Replace(config, fmt.Sprintf("10.0.0.%d:7184", i+1), addr, 1)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "config")
	args := []string{"-f", file}
	if program == "nginx" {
		_, limits, _ := strings.Cut(rest, "```nginx\n")
		limits, _, _ = strings.Cut(limits, "```")
		config = fmt.Sprintf(nginxConfig, dir, config, limits)
		args = []string{"-e", filepath.Join(dir, "log"), "-c", file}
	}
	check(t, os.WriteFile(file, []byte(config), 0o600))
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = t.Output()
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	return front[0]
}

// TestBalancerSurvivesAFrozenServer freezes each server in turn, and so both the leader and the server
// that the balancer has chosen.
func TestBalancerSurvivesAFrozenServer(t *testing.T) {
	for _, program := range []string{"nginx", "haproxy"} {
		for _, language := range languages {
			t.Run(program+"/"+language, func(t *testing.T) {
				c := newCrowd(t, 20, 10)
				c.start(language, []string{startBalancer(c, program)})
				c.await("watching")
				c.awaitWaiters()
				for i := range c.cluster.Len() {
					c.freeze(i)
				}
				c.finish()
			})
		}
	}
}
