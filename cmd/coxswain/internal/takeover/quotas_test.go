package takeover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
)

func TestTakeOverCopiesQuotas(t *testing.T) {
	r := newRig(t, false)
	for path, bytes := range map[string]int{"/my app": 7, "/over": 1} {
		limits := "/zookeeper/quota" + path + "/zookeeper_limits"
		r.create(path, false)
		r.create("/zookeeper/quota"+path, false)
		r.create(limits, false)
		data := jute.AppendString(jute.AppendString(nil, limits), fmt.Sprintf("count=5,bytes=-1=;byteHardLimit=%d;countHardLimit=-1", bytes))
		r.commit(holder, jute.OpSetData, jute.AppendInt(data, 1))
	}
	const left = "4 bytes exceed a hard limit, which coxswain would enforce; this quota is not copied"
	if warnings := fmt.Sprint(r.check(r.operator().Audit, preflight.Warning)); !strings.Contains(warnings, left) {
		t.Errorf("check warns: %s", warnings)
	}
	r.takeOver()
	if !strings.Contains(r.printed, left) {
		t.Errorf("follow prints:\n%s", r.printed)
	}
	c, err := dialAdministrator(r.ctx, r.server)
	r.ok(err)
	defer c.Close(r.ctx)
	expect := func(want access.Quota) {
		t.Helper()
		if got, err := admin.Quotas(r.ctx, c); err != nil || len(got) != 1 || got[0].Quota != want {
			t.Fatalf("got %+v, %v; want %+v", got, err, want)
		}
	}
	copied := access.Quota{Path: "/my app", Nodes: access.Limit{Soft: 5}, Bytes: access.Limit{Hard: 7}}
	expect(copied)

	// Running follow again keeps a changed quota, and adds one that a killed command did not copy.
	changed := access.Quota{Path: copied.Path, Nodes: access.Limit{Hard: 9}}
	for stored, want := range map[access.Quota]access.Quota{changed: changed, {Path: copied.Path}: copied} {
		r.ok(admin.ChangeQuota(r.ctx, c, copied.Path, func(q *access.Quota) { *q = stored }))
		r.ok(r.operator().Follow(r.ctx, false))
		expect(want)
	}
}
