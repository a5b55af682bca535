package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/server/servertest"
)

// zooKeeperFiles are those of a ZooKeeper 3.8 server.
const zooKeeperFiles = "../../internal/ports/zookeeper/jute/datadir/testdata/3.8"

// runImportOf runs coxswain import as a user does, and returns all that it prints.
func runImportOf(t *testing.T, args ...string) (text string, ok bool) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], append([]string{"import"}, args...)...)
	cmd.Env = append(os.Environ(), asProgram+"=1")
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}

func TestImportOfFiles(t *testing.T) {
	cluster := servertest.Start(t, 1)
	to := "--servers=" + strings.Join(cluster.Addrs(), ",")
	for _, test := range []struct {
		name string
		args string
		ok   bool
		want string
	}{
		{"no source", "", false, "usage: coxswain import --from-zookeeper"},
		{"a directory of something else", "--from-zookeeper-dir " + t.TempDir(), false, "is this the dataDir of a ZooKeeper server?"},
		{"a missing password", "--from-zookeeper-dir " + zooKeeperFiles + " --user bob --password-file " + filepath.Join(t.TempDir(), "none"), false, "--password-file: open"},
		{"a path that is none", "--from-zookeeper-dir " + zooKeeperFiles + " --skip queue", false, `want the path of a node, such as /app, not "queue"`},
		{"all but a queue", "--from-zookeeper-dir " + zooKeeperFiles + " --skip /queue", true, "Left out: ephemeral nodes, 1 of 1 sessions"},
		{"commas", "--from-zookeeper-dir " + zooKeeperFiles + " --skip /a,b,/queue", true, "Imported 8 nodes up to zxid 0x33"},
		{"once more", "--from-zookeeper-dir " + zooKeeperFiles + " --skip /queue", true, "Imported 8 nodes up to zxid 0x33"},
		{"something else into the same cluster", "--from-zookeeper-dir " + zooKeeperFiles, false, "the cluster already contains nodes"},
	} {
		t.Run(test.name, func(t *testing.T) {
			text, ok := runImportOf(t, append(strings.Fields(test.args), to)...)
			if ok != test.ok || !strings.Contains(text, test.want) {
				t.Errorf("success %v, want %v and %q in:\n%s", ok, test.ok, test.want, text)
			}
		})
	}
}

func TestSplitPaths(t *testing.T) {
	got, want := splitPaths([]string{"/a,b,/c , /d", "/e"}), []string{"/a,b", "/c", "/d", "/e"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCredentialAliasesAreRead(t *testing.T) {
	for _, name := range []string{"CA", "TOKEN_FILE"} {
		t.Run(name, func(t *testing.T) {
			absent := filepath.Join(t.TempDir(), "absent")
			t.Setenv("COXSWAIN_"+name, absent)
			text, ok := runImportOf(t, "--from-zookeeper-dir", zooKeeperFiles, "--servers", servertest.Start(t, 1).Addrs()[0])
			if ok || !strings.Contains(text, absent) {
				t.Errorf("import: %s", text)
			}
			if _, err := tlsFromEnvironment(); (err != nil) != (name == "CA") {
				t.Errorf("TLS for the admin ports: %v", err)
			}
		})
	}
}
