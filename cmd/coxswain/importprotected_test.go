package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// Nodes that not everybody may read come only if the import may read them on both sides. It says so before it writes anything. Here another
// cluster takes the place of ZooKeeper.
func TestImportOfProtectedNodes(t *testing.T) {
	free, err := ports.Free(3)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	from, to := filepath.Join(dir, "from"), filepath.Join(dir, "to")
	startCommand(t, from, "serve", "--data-dir", from, "--client-addr", free[0], "--zookeeper-addr", free[1])
	startCommand(t, to, "serve", "--data-dir", to, "--client-addr", free[2], "--allow-anonymous", "--super-user-file", file("super-user", "root:first\n"))
	owner := newZooKeeperProgram(t, free[1])
	owner.do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("app:secret")})
	owner.do(jute.Request{Op: jute.OpCreate, Path: "/private", ACL: []jute.ACL{{Perms: 31, Scheme: "auth"}}})

	asOwner := " --zookeeper-auth-file " + file("owner", "app:secret\n")
	asRoot := " --user root --password-file " + file("password", "first\n")
	for _, test := range []struct {
		name, args string
		ok         bool
		want       string
	}{
		{"nobody", "", false, "/private: its ACL denies reading; pass credentials with read permission, such as the superuser's, with --zookeeper-auth-file"},
		{"the owner there, nobody here", asOwner, false, "1 node with access control lists, which only an administrator can compare, so nothing was written; log in"},
		{"the owner there, an administrator here", asOwner + asRoot, true, "Imported 1 node up to zxid"},
	} {
		t.Run(test.name, func(t *testing.T) {
			text, ok := runImportOf(t, strings.Fields("--programs-stopped --accept-persistent --from-zookeeper "+free[1]+" --servers "+free[2]+test.args)...)
			if ok != test.ok || !strings.Contains(text, test.want) {
				t.Errorf("success %v, want %v and %q in:\n%s", ok, test.ok, test.want, text)
			}
		})
	}
}
