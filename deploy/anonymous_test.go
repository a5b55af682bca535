package deploy_test

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
)

// An outcome is what an anonymous client on another machine finds.
type outcome string

const (
	refusesToStart outcome = "the server refuses to start and names the flag"
	rejected       outcome = "every port rejects reads and writes"
	admitted       outcome = "every client port accepts reads and writes"
)

// A setup returns the servers of one shipped configuration, not yet started. environment holds the
// operator's own settings.
type setup func(ctx context.Context, t *testing.T, environment map[string]string) []*container

// TestAnonymousAccess starts each shipped configuration, and tries an anonymous read and write on
// each port that listens beyond loopback, from another machine.
func TestAnonymousAccess(t *testing.T) {
	if !atSite(t, "ss") {
		return
	}
	const everyPort = "ZOOKEEPER_ADDR=:2181 HTTP_ADDR=:7184 ETCD_ADDR=:2379 "
	for _, c := range []struct {
		name     string
		setup    setup
		settings string
		want     outcome
		ports    int // how many listen beyond loopback
	}{
		{"image", fromImage, "", refusesToStart, 0},
		{"image with super user", fromImage, everyPort + "SUPER_USER_FILE=/etc/coxswain/super-user", rejected, 5},
		{"image with flag", fromImage, everyPort + "ALLOW_ANONYMOUS=true", admitted, 5},
		{"compose", fromCompose, "", refusesToStart, 0},
		{"compose with flag", fromCompose, "ALLOW_ANONYMOUS=true", admitted, 5},
		{"chart", fromManifest, "", rejected, 5},
		{"chart with optional certificates", fromManifest, "TLS_CLIENT_AUTH=optional ZOOKEEPER_SECURE_ADDR=:2281 ETCD_ADDR=:2379", rejected, 7},
		{"unit", fromUnit("coxswain.service", installedConfig), "", rejected, 0},
		{"unit with address", fromUnit("coxswain.service", installedConfig), "CLIENT_ADDR=:7181", refusesToStart, 0},
		{"unit with example", fromUnit("coxswain.service", exampleConfig), "", rejected, 3},
		{"take-over unit", fromUnit("coxswain-takeover.service", translatedConfig()), "", refusesToStart, 0},
		{"zookeeper config", fromUnit("coxswain.service", translatedConfig()), "", refusesToStart, 0},
		{"zookeeper config with flag", fromUnit("coxswain.service", translatedConfig("--allow-anonymous")), "", admitted, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			environment := map[string]string{}
			for pair := range strings.FieldsSeq(c.settings) {
				name, value, _ := strings.Cut(pair, "=")
				environment["COXSWAIN_"+name] = value
			}
			servers := c.setup(ctx, t, environment)
			first := servers[0]
			if c.want == refusesToStart {
				cmd := first.command(ctx, append(first.entrypoint, first.args...)...)
				out, _ := cmd.CombinedOutput()
				if cmd.ProcessState.ExitCode() != 2 || !strings.Contains(string(out), "--allow-anonymous") {
					t.Fatalf("want that %s, got %v:\n%s", c.want, cmd.ProcessState, out)
				}
				return
			}
			for _, s := range servers {
				s.start(ctx, t, s.args)
				defer s.stop(t)
			}
			until(ctx, t, func() error { return first.command(ctx, first.health...).Run() })
			ports := exposedPorts(ctx, t)
			if len(ports) != c.ports {
				t.Errorf("ports %v listen beyond loopback, want %d", ports, c.ports)
			}
			for _, port := range ports {
				read, wrote := tryAnonymously(ctx, t, port)
				want := c.want == admitted && port != raftPort && port != adminPort
				if read != want || wrote != want {
					t.Errorf("port %d: read %t, wrote %t; want that %s", port, read, wrote, c.want)
				}
			}
		})
	}
}

// fromImage returns a container with a super user file, which only a setting puts to use.
func fromImage(ctx context.Context, t *testing.T, environment map[string]string) []*container {
	i := readImage(t)
	data := volume(t, 0, 0, 0o777)
	c := newContainer(t, i, 1, environment, map[string]string{"/data": data})
	write(t, c.root+"/etc/coxswain/super-user", "root:a long password", 0o600)
	must(t, exec.CommandContext(ctx, "chown", "-R", i.user, data, c.root+"/etc/coxswain"))
	return []*container{c}
}

// A configFunc writes /etc/coxswain.yaml and the files that it names into c.
type configFunc func(ctx context.Context, t *testing.T, c *container)

// fromUnit runs a unit's command line and variables without systemd, which TestUnits covers.
func fromUnit(unit string, configure configFunc) setup {
	return func(ctx context.Context, t *testing.T, environment map[string]string) []*container {
		text, i := read(t, unit), readImage(t)
		i.environment = maps.Clone(environment)
		for _, found := range regexp.MustCompile(`(?m)^Environment=(\w+)=(.*)$`).FindAllStringSubmatch(text, -1) {
			i.environment[found[1]] = found[2]
		}
		i.args = strings.Fields(regexp.MustCompile(`(?m)^ExecStart=/usr/bin/coxswain (.*)$`).FindStringSubmatch(text)[1])
		i.health = append(i.health, "--data-dir", "/var/lib/coxswain")
		state := volume(t, 0, 0, 0o755)
		c := newContainer(t, i, 1, nil, map[string]string{"/var": state})
		configure(ctx, t, c)
		must(t, exec.CommandContext(ctx, "chown", "-R", i.user, state, c.root+"/etc"))
		return []*container{c}
	}
}

func installedConfig(_ context.Context, t *testing.T, c *container) {
	write(t, c.root+"/etc/coxswain.yaml", read(t, "coxswain.yaml"), 0o644)
}

// exampleConfig is the example in coxswain.yaml, with its first server as the only member.
func exampleConfig(ctx context.Context, t *testing.T, c *container) {
	write(t, c.root+"/etc/coxswain.yaml", regexp.MustCompile(`(?m)^ +[23]: .*\n`).ReplaceAllString(threeServers(t), ""), 0o644)
	must(t, exec.CommandContext(ctx, c.root+"/bin/coxswain", "tls", "init", c.root+"/etc/coxswain", "--server", "1=a.example.org"))
	write(t, c.root+"/etc/coxswain/super-user", "root:a long password", 0o600)
}

// translatedConfig is the output of coxswain zookeeper config for a default ZooKeeper.
func translatedConfig(flags ...string) configFunc {
	return func(ctx context.Context, t *testing.T, c *container) {
		const zooCfg = "/etc/zookeeper/conf/zoo.cfg"
		write(t, c.root+zooCfg, "dataDir=/var/lib/zookeeper\nclientPort=2181\n", 0o644)
		args := append([]string{"/bin/coxswain", "zookeeper", "config", "--trust-settings", "--data-dir", "/var/lib/coxswain"}, flags...)
		var warnings strings.Builder
		cmd := c.command(ctx, append(args, zooCfg)...)
		cmd.Stderr = &warnings
		config, err := cmd.Output()
		if err != nil || strings.Contains(warnings.String(), "--allow-anonymous") != (flags == nil) {
			t.Fatalf("zookeeper config: %v: %s", err, &warnings)
		}
		write(t, c.root+"/etc/coxswain.yaml", string(config), 0o644)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// exposedPorts returns the TCP ports on which the first machine listens beyond loopback.
func exposedPorts(ctx context.Context, t *testing.T) (ports []int) {
	sockets := must(t, exec.CommandContext(ctx, "ip", "netns", "exec", "server-1", "ss", "--listening", "--tcp", "--numeric", "--no-header"))
	for line := range strings.Lines(sockets) {
		host, text, err := net.SplitHostPort(strings.Fields(line)[3])
		port, err2 := strconv.Atoi(text)
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		if !net.ParseIP(host).IsLoopback() {
			ports = append(ports, port)
		}
	}
	return ports
}

const raftPort, adminPort = 7182, 7183

// tryAnonymously reads and writes through a port of the first machine, in plaintext and over TLS
// without a certificate. It reports whether either way succeeded.
func tryAnonymously(ctx context.Context, t *testing.T, port int) (read, wrote bool) {
	addr := "10.99.0.1:" + strconv.Itoa(port)
	for _, secure := range []*tls.Config{nil, {InsecureSkipVerify: true}} {
		var r, w bool
		switch port {
		case 7181, raftPort:
			r, w = tryNative(ctx, addr, secure)
		case 2181, 2281:
			r, w = tryZooKeeper(addr, secure)
		case 7184, adminPort:
			r = tryHTTP(ctx, addr, secure, http.MethodGet, "/v1/nodes/", "")
			w = tryHTTP(ctx, addr, secure, http.MethodPut, "/v1/nodes/http", "x")
		case 2379:
			r = tryHTTP(ctx, addr, secure, http.MethodPost, "/v3/kv/range", `{"key": "YQ=="}`)
			w = tryHTTP(ctx, addr, secure, http.MethodPost, "/v3/kv/put", `{"key": "YQ=="}`)
		default:
			t.Errorf("port %d is open, but its protocol is unknown", port)
		}
		read, wrote = read || r, wrote || w
	}
	return read, wrote
}

func tryNative(ctx context.Context, addr string, secure *tls.Config) (read, wrote bool) {
	// The client retries a failed TLS handshake until this deadline.
	dialing, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c, err := client.Dial(dialing, client.Config{Servers: []string{addr}, TLS: secure})
	if err != nil {
		return false, false
	}
	defer c.Close(ctx)
	_, readErr := c.Get(ctx, "/")
	_, _, writeErr := c.Create(ctx, "/native", nil)
	return readErr == nil, writeErr == nil
}

func tryZooKeeper(addr string, secure *tls.Config) (read, wrote bool) {
	socket, err := net.Dial("tcp", addr)
	if err != nil {
		return false, false
	}
	defer socket.Close()
	if secure != nil {
		socket = tls.Client(socket, secure)
	}
	var c juteclient.Client
	if _, err := c.ConnectOn(socket); err != nil {
		return false, false
	}
	succeeds := func(r jute.Request) bool {
		reply, err := c.Do(r)
		return err == nil && reply.Code == jute.CodeOK
	}
	read = succeeds(jute.Request{Op: jute.OpGetData, Path: "/"})
	wrote = succeeds(jute.Request{Op: jute.OpCreate, Path: "/zk", ACL: []jute.ACL{jute.OpenACL}})
	return read, wrote
}

func tryHTTP(ctx context.Context, addr string, secure *tls.Config, method, path, body string) bool {
	scheme := "http://"
	if secure != nil {
		scheme = "https://"
	}
	request, err := http.NewRequestWithContext(ctx, method, scheme+addr+path, strings.NewReader(body))
	if err != nil {
		panic(err) // the arguments are constants
	}
	response, err := (&http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode < http.StatusMultipleChoices
}
