package takeover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
)

func TestTakeOverNamesEachQuota(t *testing.T) {
	const limits, want = "/zookeeper/quota/my app/zookeeper_limits", "run cox setquota -n 5 -B 7 '/my app'"
	r := newRig(t, false)
	r.create("/zookeeper/quota/my app", false)
	r.create(limits, false)
	data := jute.AppendString(jute.AppendString(nil, limits), "count=5,bytes=-1=;byteHardLimit=7;countHardLimit=-1")
	r.commit(holder, jute.OpSetData, jute.AppendInt(data, 1))
	if warnings := fmt.Sprint(r.check(r.operator().Audit, preflight.Warning)); !strings.Contains(warnings, want) {
		t.Errorf("check warns: %s", warnings)
	}
	r.takeOver()
	if !strings.Contains(r.printed, want) {
		t.Errorf("follow prints:\n%s", r.printed)
	}
}
