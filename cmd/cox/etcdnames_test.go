package main

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestEtcdNamesAreShownOnRequest(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	if status, _, stderr := cox(cluster, "", "create", "-p", "/etcd/keys/.~app.~a!20b!1b", "value"); status != 0 {
		t.Fatal(stderr)
	}
	for _, command := range []string{"ls", "ls -l", "ls -R", "tree", "find", "du", "grep value"} {
		args := strings.Fields("--etcd-names " + command + " /etcd/keys")
		if _, out, _ := cox(cluster, "", args...); !strings.Contains(out, ` (/app/a b\x1b)`) {
			t.Errorf("%v prints %q", args, out)
		}
		if _, out, _ := cox(cluster, "", args[1:]...); strings.Contains(out, "/app") {
			t.Errorf("%s prints %q for a script", command, out)
		}
	}
}
