package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
)

func TestExtractWritesASubtreeLikeCoxExport(t *testing.T) {
	t.Parallel()
	s, ctx := startRestoreSite(t), t.Context()
	const pay = "/namespaces/pay"
	s.must(admin.NamespacesOf(s.root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay", Sessions: 9}, Nodes: 50, Bytes: 900}))
	_, err := s.root.Multi(ctx,
		client.CreateOp("/app", []byte("<text>")), client.CreateOp("/app/b", nil), client.CreateOp("/app/b-c", []byte("\xff")),
		client.CreateOp("/app/b/c", nil), client.CreateOp("/app/live", nil, client.Ephemeral()), client.CreateOp("/apple", nil),
		client.CreateOp(pay+"/etcd/leases/0000000000000007", nil, client.TTL(time.Hour), client.Parents()),
		plumbing.WithLease(client.CreateOp(pay+"/etcd/keys/token", nil, client.Parents()), 7),
		plumbing.WithLease(client.CreateOp(pay+"/etcd/keys/lock.~7", nil), 7))
	s.must(err, admin.Require(ctx, s.root, true))
	file := s.backUp()
	for root, want := range map[string]string{
		"/app": `{"coxswain_export":2,"root":"/app","logins_required":true}
{"path":".","sequence":103,"data":"<text>"}
{"path":"b","sequence":101}
{"path":"b/c"}
{"path":"b-c","base64":"/w=="}
{"end":{"zxid":"…"}}
`,
		pay: `{"coxswain_export":2,"root":"/namespaces/pay","logins_required":true}
{"namespace":{"name":"pay","path":".","sessions":9}}
{"path":".","sequence":101}
{"path":"etcd","sequence":102}
{"path":"etcd/keys","sequence":102}
{"path":"etcd/keys/token","kind":"leased","create_revision":"…","mod_revision":"…","lease":"7","lease_ms":3…}
{"path":"etcd/leases","sequence":101}
{"quota":{"path":".","nodes_hard":50,"bytes_hard":900}}
{"end":{"zxid":"…"}}
`,
	} {
		status, text := runProgram(t, "backup", "extract", file, root, "--sequence-gap", "100")
		pattern := strings.ReplaceAll(regexp.QuoteMeta(want), "…", "[0-9a-fx]+")
		if status != 0 || !regexp.MustCompile(pattern).MatchString(text) || !strings.Contains(text, "ephemeral nodes skipped: 1") {
			t.Errorf("status %d, got\n%swant\n%s", status, text, want)
		}
	}
}
