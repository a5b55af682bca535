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
