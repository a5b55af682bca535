package main

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestImportForEtcdNamesItsLevel(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	status, _, stderr := cox(cluster, `{"header":{"revision":7}}`, "import", "--etcd", "-")
	if status == 0 || !strings.Contains(stderr, "--etcd needs feature level 10") {
		t.Errorf("status %d: %s", status, stderr)
	}
}

func TestImportForEtcdNeedsItsNamespace(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1, servertest.WithNewestLevel())
	if status, _, stderr := cox(cluster, "", "create", "-p", "/namespaces/plain"); status != 0 {
		t.Fatal(stderr)
	}
	for _, c := range []struct{ root, to string }{{"", "/namespaces/absent/etcd"}, {"", "/namespaces/plain/etcd"}, {"/namespaces/absent", "/etcd"}} {
		var out strings.Builder
		args := []string{"cox", "-s", cluster.Addrs()[0] + c.root, "import", "--etcd", "--to", c.to, "-"}
		status := runCommandLine(args, strings.NewReader(`{"header":{"revision":7}}`), &out, &out)
		if status == 0 || !strings.Contains(out.String(), "run cox namespace create first") {
			t.Errorf("%v: status %d: %s", c, status, &out)
		}
	}
}
