package main

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// runText carries out a command line and returns its exit status and what it has written to standard error.
func runText(args ...string) (int, string) {
	var text bytes.Buffer
	stderr := newLogQueue(&text)
	status := run(append([]string{"coxswain"}, args...), stderr)
	stderr.close(time.Minute)
	return status, text.String()
}

// TestRefusals: each mistake gives one clear message and the exit status of its kind. What a command would do if it were not refused
// concerns only ports and files of this test.
func TestRefusals(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	data := "--data-dir=" + filepath.Join(dir, "data")
	nobody := ports.Refusing(t, 2)
	first, second := nobody[0], nobody[1]
	_, port, err := net.SplitHostPort(first)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("COXSWAIN_DATA_DIR", filepath.Join(dir, "default"))
	t.Setenv("COXSWAIN_CLIENT_ADDR", "127.0.0.1:0")
	t.Setenv("COXSWAIN_ADMIN_ADDR", "off")
	t.Setenv("COXSWAIN_RAFT_ADDR", first)
	for _, test := range []struct {
		name   string
		args   string
		status int
		want   string // in the message
	}{
		{"unknown command", "start", 2, `unknown command "start": want serve, members, health, check, config, reload, backup, restore, import, zookeeper, tls, rollout or version`},
		{"unknown flag", "serve --port 1", 2, "flag provided but not defined: -port"},
		{"beginning of a flag", "serve --data d", 2, "flag provided but not defined: -data: did you mean --data-dir?"},
		{"mistyped flag", "members list --data-dri d", 2, "did you mean --data-dir?"},
		{"argument", "serve now", 2, `not "now"`},
		{"id that is no number", "serve --id one", 2, `--id: want a whole number, not "one"`},
		{"id 0", "serve --id 0", 2, `--id: want a positive integer, not "0"`},
		{"switch", "serve --join=maybe", 2, `--join: want true or false, not "maybe"`},
		{"switch with a space", "serve --join yes", 2, "--join=yes"},
		{"size", "serve --disk-watermark 512MX", 2, `--disk-watermark: want a number of bytes or a size such as 512MB`},
		{"backups too often", "serve --backup-every 5s", 2, `--backup-every: want at least 10s, not "5s"`},
		{"no backups to keep", "serve --backup-keep 0", 2, `--backup-keep: want a positive integer, not "0"`},
		{"number with separators", "serve --max-connections 20,000", 2, "without separators"},
		{"path that a shell would expand", "serve --data-dir=~/data", 2, "~/data is not expanded"},
		{"time without a unit", "members list --timeout 30", 2, "--timeout: want a duration with a unit"},
		{"member without an id", "serve --members " + first, 2, "want NUMBER=HOST:PORT"},
		{"member zero", "serve --members 0=" + first, 2, "positive numbers"},
		{"member twice", "serve --members 1=" + first + ",1=" + second, 2, "server 1 is named twice"},
		{"member without a port", "serve --members 1=127.0.0.1", 2, "the port is missing"},
		{"not among the members", "serve " + data + " --id 9 --members 1=" + first, 1, "server 9 is not among the members"},
		{"another raft address", "serve " + data + " --members 1=" + first + " --raft-addr " + second, 1, "make them equal"},
		{"every interface among several servers", "serve " + data + " --members 1=" + first + ",2=" + second + " --raft-addr 0.0.0.0:" + port, 1, "--advertise-raft-addr HOST:" + port},
		{"every interface of a server that joins", "serve " + data + " --join --raft-addr [::]:" + port, 1, "--advertise-raft-addr HOST:" + port},
		{"every interface advertised", "serve " + data + " --advertise-raft-addr 0.0.0.0:" + port, 1, "--advertise-raft-addr HOST:" + port},
		{"every interface advertised to etcd clients", "serve --advertise-etcd-addr [::]:" + port, 2, "clients cannot dial"},
		{"advertised address without a host", "serve --advertise-raft-addr :" + port, 2, "--advertise-raft-addr: address \":" + port + "\": the host is missing"},
		{"backup without a file", "backup", 2, "usage: coxswain backup FILE"},
		{"backup of no server", "backup " + filepath.Join(dir, "backup") + " " + data, 1, "no server is running on data directory"},
		{"backup that is too slow", "backup x --rate 100", 2, "--rate: want at least 64 KiB"},
		{"no backup to restore", "restore " + file("text", "some text") + " " + data, 1, "not a coxswain backup"},
		{"restore without a file", "restore " + data, 2, "usage: coxswain restore FILE"},
		{"certificate without a key", "serve " + data + " --admin-addr off --tls-cert a.pem", 1, "--tls-cert and --tls-key"},
		{"plaintext allowed without TLS", "serve " + data + " --admin-addr off --tls-allow-plaintext", 1, "--tls-cert and --tls-key"},
		{"certificates for no servers", "tls init " + filepath.Join(dir, "certs"), 2, "usage: coxswain tls init DIR --server"},
		{"certificate for an address with a port", "tls init x --server 1=a:7181", 2, "without ports"},
		{"client certificate without an authority", "tls client " + filepath.Join(dir, "certs") + " alice", 1, "use the directory in which coxswain tls init created"},
		{"user that is a path", "tls client x ../alice", 2, "used as a file name"},
		{"recover without data", "members recover " + data, 1, "is not the data directory of a server that has run"},
		{"log level", "serve --log-level loud", 2, "want debug, info, warn or error"},
		{"log format", "serve --log-format xml", 2, "want text, json or auto"},
		{"no such configuration", "serve --config " + filepath.Join(dir, "none"), 2, "no such file"},
		{"configuration that is no YAML", "serve --config " + file("a", "{{"), 2, "yaml"},
		{"unknown key", "serve --config " + file("b", "dta-dir: x\n"), 2, `unknown key "dta-dir"`},
		{"list for a value", "serve --config " + file("c", "id: [1]\n"), 2, "line 1: id: want one value"},
		{"wrong value in the file", "serve --config " + file("d", "id: one\n"), 2, "id"},
		{"client port taken", "serve " + data + " --client-addr " + taken.Addr().String(), 1, "choose another --client-addr"},
		{"admin port taken", "serve " + data + " --client-addr 127.0.0.1:0 --admin-addr " + taken.Addr().String(), 1, "choose another --admin-addr, or off for no admin port"},
		{"address without a port", "serve " + data + " --client-addr localhost", 1, "is not HOST:PORT"},
		{"data directory that is a file", "serve --client-addr 127.0.0.1:0 --data-dir " + file("e", ""), 1, "e"},
	} {
		t.Run(test.name, func(t *testing.T) {
			status, stderr := runText(strings.Fields(test.args)...)
			if status != test.status || !strings.Contains(stderr, test.want) || !strings.Contains("\n"+stderr, "\ncoxswain: ") {
				t.Errorf("exit status %d, want %d; message %q, want one with %q", status, test.status, stderr, test.want)
			}
		})
	}
}
