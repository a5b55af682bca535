package main

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestImportForEtcdNeedsItsNamespace(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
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

func TestLargestEtcdValueSurvivesExport(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	run := func(stdin string, args ...string) string {
		status, stdout, stderr := cox(cluster, stdin, args...)
		if status != 0 {
			t.Fatalf("%v: %s", args, stderr)
		}
		return stdout
	}
	value := strings.Repeat("QUJD", nodepath.EtcdValueBytesMax/3)
	run(`{"header":{"revision":7},"kvs":[{"key":"aw==","value":"`+value+`"}]}`, "import", "--etcd", "-")
	saved := run("", "export", "/etcd")
	run("", "deleteall", "/etcd")
	run(saved, "import", "-")
	if got := strings.TrimSpace(run("", "get", "/etcd/keys/k")); len(got) != nodepath.EtcdValueBytesMax {
		t.Errorf("the key has %d bytes", len(got))
	}
}
