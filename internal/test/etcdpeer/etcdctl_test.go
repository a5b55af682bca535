//go:build interop

package etcdpeer

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// shell runs bash commands with the binaries under test and the etcdctl in PATH.
type shell struct {
	*testing.T
	dir string
	env []string
}

func (s *shell) command(line string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	s.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-ec", line)
	cmd.Dir, cmd.WaitDelay = s.dir, time.Second
	cmd.Env = append([]string{"PATH=" + filepath.Dir(binaries.Path(s, "cox")) + ":" + os.Getenv("PATH")}, s.env...)
	return cmd
}

// want runs a command that must succeed and print want among its words.
func (s *shell) want(line, want string) string {
	s.Helper()
	output, err := s.command(line).CombinedOutput()
	words := strings.Join(strings.Fields(string(output)), " ")
	if err != nil || !strings.Contains(words, want) {
		s.Fatalf("%s: %v, got %q, want %q", line, err, words, want)
	}
	return words
}

// follow starts a command that keeps running, and returns a function that waits for a line with want.
func (s *shell) follow(line string) func(want string) {
	cmd := s.command("exec " + line)
	lines := bufio.NewScanner(must(cmd.StdoutPipe()))
	start(s, cmd)
	return func(want string) {
		s.Helper()
		for lines.Scan() {
			if strings.Contains(lines.Text(), want) {
				return
			}
		}
		s.Fatalf("%s did not print %q", line, want)
	}
}

func TestInteropEtcdctl(t *testing.T) {
	for _, secure := range []bool{false, true} {
		t.Run(map[bool]string{false: "open", true: "TLS and login"}[secure], func(t *testing.T) {
			t.Parallel()
			s, scheme := &shell{T: t, dir: t.TempDir()}, "http://"
			var flags []string
			if secure {
				s.want(`coxswain tls init --server 1=127.0.0.1 tls; umask 077; echo -n 'the root password' >password; echo 'root:the root password' >super`, "")
				scheme, flags = "https://", []string{
					"--tls-cert", s.dir + "/tls/server-1.pem", "--tls-key", s.dir + "/tls/server-1.key", "--super-user-file", s.dir + "/super",
				}
			}
			cluster, addrs := startCoxswain(t, flags...)
			s.env = []string{"ETCDCTL_ENDPOINTS=" + scheme + strings.Join(addrs, ","+scheme), "COXSWAIN_SERVERS=" + cluster.Addrs()[0]}
			if secure {
				s.env = append(s.env, "ETCDCTL_CACERT=tls/ca.pem", "COX_CA=tls/ca.pem", "COX_USER=root", "COX_PASSWORD_FILE=password")
				s.want(`echo -n 'the team password' >team; cox namespace create team; cox user add app team --new-password-file team; cox access required`, "")
				s.want(`! etcdctl get a`, "user name is empty")
				s.want(`! etcdctl --user app:wrong get a`, "authentication failed")
				s.env = append(s.env, "ETCDCTL_USER=app:the team password", "COX_NAMESPACE=team")
			}
			s.useEtcdctl()
		})
	}
}

func (s *shell) useEtcdctl() {
	watched := s.follow("etcdctl watch --prefix --rev 1 /app/")
	s.want("etcdctl put /app/a 1; etcdctl put /app/b 2; etcdctl get --prefix /app/", "OK OK /app/a 1 /app/b 2")
	s.want("cox get /etcd/keys/.~app.~b", "2")
	s.want(`printf 'value("/app/a") = "1"\n\nput /app/c 3\n\nput /app/c 4\n\n' | etcdctl txn; etcdctl get /app/c`, "SUCCESS OK /app/c 3")
	s.want("etcdctl del --prefix /app/", "3")
	watched("/app/c")
	watched("DELETE")

	lease := strings.Fields(s.want("etcdctl lease grant 60", "granted with TTL(60s)"))[1]
	s.want("etcdctl put --lease "+lease+" leased x; etcdctl lease timetolive --keys "+lease, "attached keys([leased])")
	s.want(`cox export /etcd >export; cox import --replace --delete export; grep -o '"kind":"leased"' export`, `unchanged) "kind":"leased"`)
	s.want("etcdctl lease keep-alive --once "+lease+"; etcdctl lease list", "keepalived with TTL(60) found 1 leases")
	s.want("etcdctl lease revoke "+lease+"; etcdctl get leased; echo end", "revoked end")

	s.want("for i in 1 2 3; do etcdctl lock report -- sh -c 'echo in; etcdctl get x; echo out' & done; wait", "in out in out in out")
	observed := s.follow("etcdctl elect --listen leader")
	s.follow("etcdctl elect leader first")("first")
	observed("first")

	s.want("etcdctl member list", "coxswain-3")
	s.want("etcdctl endpoint status", "3.5.13")
	s.want("etcdctl endpoint health", "is healthy")
	s.want("! etcdctl user list", "use cox user")
}
