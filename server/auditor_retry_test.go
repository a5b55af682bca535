package server_test

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
)

func TestAuditLogRecordsReplaysThrottlingAndSASLNames(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, dir := t.Context(), t.TempDir()
		h := newHolder(t, false, func(c *server.Config) { c.AuditLog = filepath.Join(dir, filepath.Base(c.DataDir)) })
		for range 2 {
			_, _, err := h.root.Create(client.WithIdempotencyKey(ctx, "k"), "/once", nil)
			h.ok(err)
		}
		h.sasl = "wrong"
		h.ping()
		spec := admin.NamespaceSpec{Namespace: access.Namespace{Name: "slow", WriteRate: 1}}
		h.ok(cmp.Or(admin.NamespacesOf(h.root).Create(ctx, spec), h.users.Put(ctx, "app", "slow")))
		token, err := h.users.NewToken(ctx, "app", "t", time.Hour)
		h.ok(err)
		member := h.cluster.Client(t, func(c *client.Config) { c.Token = token })
		for err == nil { // until it is throttled
			_, err = member.Set(ctx, "/namespaces/slow", nil)
		}
		var log []byte
		for i := range h.cluster.Len() {
			h.cluster.Stop(i)
		}
		for _, name := range []string{"1", "2", "3"} {
			text, err := os.ReadFile(filepath.Join(dir, name))
			h.ok(err)
			log = append(log, text...)
		}
		for _, want := range []string{
			`"/once","result":"OK","zxid":\d+}`, `"/once","result":"OK","zxid":\d+,"replayed":true}`,
			`"/namespaces/slow","result":"Throttled"`, `"user":"app".*"login","result":"AuthFailed"`,
		} {
			if !regexp.MustCompile(want).Match(log) {
				t.Errorf("no %s in:\n%s", want, log)
			}
		}
	})
}
