package main

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestImportFromEtcdRejectsEndpointList(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	exit, out := runProgram(t, "import", "--from-etcd", "http://127.0.0.1:1,http://127.0.0.1:2", "--servers", cluster.Addrs()[0])
	if exit == 0 || !strings.Contains(out, `one etcd server is enough; pass only "http://127.0.0.1:1"`) {
		t.Errorf("status %d: %s", exit, out)
	}
}
