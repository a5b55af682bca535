package main

import (
	"context"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestImportForEtcdNamesItsReplacement(t *testing.T) {
	var out strings.Builder
	status := command.Main(context.Background(), verbs.All(), []string{"cox", "import", "--etcd", "-"}, strings.NewReader(`{"header":{"revision":7}}`), &out, &out)
	if status == 0 || !strings.Contains(out.String(), "use coxswain import --from-etcd") {
		t.Errorf("status %d: %s", status, &out)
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
	run(`{"header":{"revision":7},"kvs":[{"key":"aw==","value":"`+value+`"}]}`, "import", "--to", "/etcd/keys", "-")
	saved := run("", "export", "/etcd")
	run("", "deleteall", "/etcd")
	run(saved, "import", "-")
	if got := strings.TrimSpace(run("", "get", "/etcd/keys/k")); len(got) != nodepath.EtcdValueBytesMax {
		t.Errorf("the key has %d bytes", len(got))
	}
}
