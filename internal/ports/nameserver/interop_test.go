//go:build interop

package nameserver_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// startProgram runs a program until the test ends. The path of config is its last argument.
func startProgram(t *testing.T, config, program string, args ...string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin")
	cmd := exec.CommandContext(t.Context(), program, append(args, file)...)
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s: %v\n%s", program, err, &output)
		}
	})
}

// haproxyCommand returns the output of a runtime API command, or "" while HAProxy starts.
func haproxyCommand(addr, command string) string {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return ""
	}
	defer conn.Close()
	fmt.Fprintln(conn, command)
	output, _ := io.ReadAll(conn)
	return string(output)
}

func TestInteropHAProxyKeepsAllInstances(t *testing.T) {
	const instances = 60
	s, api := start(t, 1), ports.One(t)
	for i := 1; i <= instances; i++ {
		s.put(t, "web", fmt.Sprint("web-7d4b9c6f5d-x", i), fmt.Sprintf(`{"address":"127.1.0.%d:80"}`, i))
	}
	s.await(t, "web-7d4b9c6f5d-x60.web.service.coxswain A", "127.1.0.60")
	// Without health checks or a frontend, HAProxy never connects to the instances.
	startProgram(t, fmt.Sprintf(`
global
  maxconn 100
  stats socket ipv4@%s
resolvers coxswain
  nameserver first %s
  accepted_payload_size 8192
  timeout resolve 100ms
backend web
  server-template web %d _web._tcp.service.coxswain resolvers coxswain init-addr none
`, api, s.dns.Addr(), instances), "haproxy", "-db", "-f")
	running := func() []string { // server name, address, state 2 (running)
		return regexp.MustCompile(`web\d+ 127\.1\.0\.\d+ 2 `).FindAllString(haproxyCommand(api, "show servers state"), -1)
	}
	queries := func() (n int) {
		_, rest, _ := strings.Cut(haproxyCommand(api, "show resolvers"), "sent:")
		fmt.Sscan(rest, &n)
		return n
	}
	testkit.Eventually(t, "all instances", func() bool { return len(running()) == instances })
	want, before := running(), queries()
	testkit.Eventually(t, "30 more queries", func() bool {
		if got := running(); !slices.Equal(got, want) {
			t.Fatalf("servers changed from %q to %q", want, got)
		}
		return queries() >= before+30
	})
}

func TestInteropUnboundResolvesSRV(t *testing.T) {
	s, resolver := start(t, 1), ports.One(t)
	s.put(t, "db", "a", `{"address":"a.example.test:5432"}`)
	s.put(t, "web", "a", `{"address":"127.1.0.1:80"}`)
	s.await(t, "web.service.coxswain A", "127.1.0.1")
	// The root is a stub zone too, so that no query leaves the test.
	startProgram(t, fmt.Sprintf(`
server:
  interface: %s
  outgoing-interface: 127.0.0.1
  do-ip6: no
  username: ""
  chroot: ""
  directory: ""
  pidfile: ""
  use-syslog: no
  module-config: iterator
  do-not-query-localhost: no
  qname-minimisation: yes
stub-zone:
  name: coxswain
  stub-addr: %[2]s
stub-zone:
  name: .
  stub-addr: %[2]s
`, strings.Replace(resolver, ":", "@", 1), strings.Replace(s.dns.Addr(), ":", "@", 1)), "unbound", "-d", "-c")
	for name, want := range map[string]string{
		"_db._tcp.service.coxswain.":  "0 1 5432 a.example.test.",
		"_web._tcp.service.coxswain.": "0 1 80 a.web.service.coxswain.",
		"web.service.coxswain.":       "0 1 80 a.web.service.coxswain.",
	} {
		testkit.Eventually(t, "Unbound", func() bool {
			response, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeSRV), resolver)
			if err == nil && short(response) != want {
				t.Errorf("%s: got %s, want %s", name, short(response), want)
			}
			return err == nil
		})
	}
}
