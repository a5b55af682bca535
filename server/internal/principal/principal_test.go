package principal

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
)

// withMember returns a state that requires logins, in which alice is a member of pay.
func withMember() *state.State {
	st := state.New()
	var b state.Batch
	b.Raise(feature.First, state.LevelNewest, state.ClusterID{1})
	st.Begin(b.Entry(nil, state.Header{Server: 1, Boot: 1, Number: 1}))
	st.Step()
	for path, data := range map[string]string{
		access.Root: access.Required, access.NamespaceRoot + "/pay": "watches 5",
		access.RoleRoot + "/pay": "r /namespaces/pay", access.UserRoot + "/alice": "role pay",
	} {
		st.Access().Set(path, []byte(data))
	}
	return st
}

func TestPermissionsFollowIdentityAndState(t *testing.T) {
	st, p := withMember(), new(Principal)
	mayRead := func() bool { return p.Access(st).Allowed(access.Read, "/namespaces/pay/a", nil) }
	if mayRead() || !p.LacksLogin(st) || p.Identity() != nil {
		t.Error("the zero value is not anonymous")
	}
	if p.SetIdentity(&access.Identity{User: "alice"}); !mayRead() || p.LacksLogin(st) {
		t.Error("the login has no effect")
	}
	if st.Access().Remove(access.RoleRoot + "/pay"); mayRead() {
		t.Error("the deleted role still applies")
	}
	if p.Fixed = access.Reader("/namespaces"); !mayRead() || p.LacksLogin(st) {
		t.Error("fixed permissions do not apply")
	}
}

func TestMembershipFollowsHome(t *testing.T) {
	st, p, accounts := withMember(), new(Principal), new(tenant.Accounts)
	if m := p.Membership(); m.WatchGroup() != nil || m.Outdated(st.AccessVersion()) {
		t.Errorf("an anonymous client is charged to %+v", m)
	}
	p.Charge("alice", st, accounts)
	m := p.Membership()
	if m.Namespace.Name != "pay" || m.WatchGroup().Max != 5 || m.Outdated(st.AccessVersion()) {
		t.Errorf("a member is charged to %+v", m)
	}
	if st.Access().Set(access.UserRoot+"/alice", nil); !m.Outdated(st.AccessVersion()) {
		t.Error("a change of roles went unnoticed")
	}
	if p.Charge("alice", st, accounts); p.Membership().Account != nil {
		t.Error("a former member is still charged")
	}
}
