package takeover

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// check returns the findings with the given result.
func (r *rig) check(audit Audit, result preflight.Result) []preflight.Finding {
	config := r.config
	_, err := config.Check()
	r.ok(err)
	return slices.DeleteFunc(Check(r.ctx, r.local, &config, &zoocfg.Settings{}, audit), func(f preflight.Finding) bool { return f.Result != result })
}

// wantBlocked verifies that both check and follow refuse.
func (r *rig) wantBlocked(o *Operator, text string) {
	r.Helper()
	if problems := r.check(o.Audit, preflight.Problem); len(problems) != 1 || !strings.Contains(problems[0].Text, text) {
		r.Errorf("check found %v, want one problem with %q", problems, text)
	}
	r.fails(o.Follow(r.ctx, false), text)
	r.fails(o.Retire(r.ctx), "Do not stop")
}

func (r *rig) createProtected(path string, entry jute.ACL) {
	body := jute.AppendACLs(jute.AppendString(jute.AppendString(nil, path), "data"), []jute.ACL{entry})
	r.commit(holder, jute.OpCreate, jute.AppendBool(body, false))
}

func TestAuditBlocksWhatWouldBeLost(t *testing.T) {
	r := newRig(t, false)
	r.await(func(v *view) bool { return v.Member(1).Verified })
	o := r.operator()

	r.loginRequired.Store(true)
	r.wantBlocked(o, "--zookeeper-require-auth")
	r.loginRequired.Store(false)

	r.create("/zookeeper/app", false)
	r.wantBlocked(o, "/zookeeper/app")
	r.remove("/zookeeper/app")

	r.mu.Lock()
	r.nodes++
	r.mu.Unlock()
	r.wantBlocked(o, "serves 7 nodes, but its files contain 6")
	r.mu.Lock()
	r.nodes--
	r.mu.Unlock()

	r.running.Losses = map[string]string{"novelty": "unknown"}
	r.wantBlocked(o, "--ignore-settings")
	o.Audit.Ignored = []string{"novelty"}

	r.running.Doubts = []string{"not visible"}
	r.wantBlocked(o, "--trust-settings")
	o.Audit.Trust = true

	r.createProtected("/kafka", jute.ACL{Perms: 1, Scheme: "sasl", ID: "kafka"})
	r.wantBlocked(o, "sasl ACLs")
	r.running.Doubts = nil // so ZooKeeper has no JAAS file either
	if problems := r.check(o.Audit, preflight.Problem); len(problems) > 0 {
		t.Errorf("check found %v", problems)
	}
}

func TestAuditDoesNotStallATakeOverUnderWay(t *testing.T) {
	r := newRig(t, false)
	r.follow()
	o := r.operator()
	running := zoocfg.Running{Dir: "/", Blockers: []string{"skipACL"}}
	o.Audit.Observe = func(map[string]string) (*zoocfg.Running, error) { return &running, nil }
	r.fails(o.Retire(r.ctx), "skipACL")

	underWay := &view{State: migration.State{Members: []migration.Member{{Retired: true}}}}
	r.fails(o.audit(underWay, nil), "skipACL")
	running = zoocfg.Running{Dir: "/", Doubts: []string{"modified"}, Losses: map[string]string{"novelty": "unknown"}}
	r.ok(o.audit(underWay, nil))
}

func TestOtherPortsMustNotBypassRequiredCredentials(t *testing.T) {
	for settings, want := range map[string]int{
		"client-addr=:7181": 0,
		"zookeeper-require-auth=sasl client-addr=localhost:7181":                                 0,
		"zookeeper-require-auth=sasl client-addr=:7181 http-addr=10.0.0.1:7184":                  2,
		"zookeeper-tls-client-ca=ca client-addr=:7181":                                           1,
		"zookeeper-require-auth=sasl client-addr=:7181 tls-client-ca=ca":                         0,
		"zookeeper-require-auth=sasl client-addr=:7181 tls-client-ca=ca tls-allow-plaintext=yes": 1,
	} {
		explicit := map[string]string{}
		for setting := range strings.FieldsSeq(settings) {
			name, value, _ := strings.Cut(setting, "=")
			explicit[name] = value
		}
		if problems, _ := checkOtherPorts(&zoocfg.Server{SecureAddr: ":2281"}, &zoocfg.Settings{Explicit: explicit}); len(problems) != want {
			t.Errorf("%s: got %q", settings, problems)
		}
	}
}

func TestOutageBeforeTheSwitchIsReported(t *testing.T) {
	r := newRig(t, false)
	followed := r.follow()
	r.ok(r.zooKeeper.Close())
	r.await(func(v *view) bool {
		return r.hasProblem(health.MigrationPaused) && strings.HasPrefix(v.NextStep(), "clients are waiting")
	})
	r.ok(r.operator().Retire(r.ctx))
	r.ok(<-followed)
}

func TestHandBackAsksFirst(t *testing.T) {
	r := newRig(t, true)
	r.takeOver()
	for range 2 {
		c := &juteclient.Client{Timeout: 4 * time.Second}
		_, err := c.Connect(r.local.Addr)
		r.ok(err)
		defer c.Cut()
		const ephemeralSequential = 3
		_, err = c.Do(jute.Request{Op: jute.OpCreate, Path: "/lock-", Mode: ephemeralSequential, ACL: []jute.ACL{jute.OpenACL}})
		r.ok(err)
	}
	r.fails(r.operator().HandBack(r.ctx, HandBackOptions{}), "--yes")
	r.fails(r.operator().HandBack(r.ctx, HandBackOptions{Confirm: func(string) bool { return false }}), "nothing was changed")
	if !strings.Contains(r.printed, `timeout 4s, "client of ZooKeeper at 127.0.0.1`) || r.server.Migration().Freezes > 0 {
		t.Errorf("%d freezes after:\n%s", r.server.Migration().Freezes, r.printed)
	}
	r.ok(r.operator().HandBack(r.ctx, HandBackOptions{Confirm: func(string) bool { return true }}))
}

func TestTryServesACopyWithItsACLs(t *testing.T) {
	r := newRig(t, false)
	r.createProtected("/private", jute.ACL{Perms: 1, Scheme: "digest", ID: zookeeper.DigestID([]byte("app:secret")).Name})
	addrs, err := ports.Free(1)
	r.ok(err)
	config := r.config
	config.ZooKeeperAddr = addrs[0]
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	r.ok(err)
	defer log.Close()
	logged := func(text string) bool {
		data, _ := os.ReadFile(log.Name())
		return strings.Contains(string(data), text)
	}
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- Try(ctx, r.local, &config, 0, zerolog.New(log)) }()
	testkit.Until(r.ctx, t, "the copy", func() bool { return logged("connect test clients") || len(result) > 0 })

	var c juteclient.Client
	_, err = c.Connect(addrs[0])
	r.ok(err)
	read := jute.Request{Op: jute.OpGetData, Path: "/private"}
	for i, request := range []jute.Request{read, {Op: jute.OpAuth, Scheme: "digest", Data: []byte("app:secret")}, read} {
		if reply, err := c.Do(request); err != nil || (reply.Code == jute.CodeNoAuth) != (i == 0) {
			t.Errorf("request %d: %+v, %v", i, reply, err)
		}
	}
	if !logged(`"digest:app"`) {
		t.Error("the login was not logged")
	}
	cancel()
	r.ok(<-result)
}

func TestCopyCredentialsTakesKeytabsAlong(t *testing.T) {
	r, base, dir := &rig{T: t}, t.TempDir(), t.TempDir()
	jaas := filepath.Join(base, "jaas")
	r.ok(os.WriteFile(filepath.Join(base, "a b"), []byte("keys"), 0o600))
	r.ok(os.WriteFile(jaas, []byte("A { M required useKeyTab=true keyTab = \"file:a b\"; };\r\n// keyTab=missing\r\n"), 0o600))
	path, err := CopyCredentials("zookeeper-jaas-file", jaas, "", base, dir)
	r.ok(err)
	text, _ := os.ReadFile(path)
	keys, _ := os.ReadFile(filepath.Join(dir, "zookeeper-1.keytab"))
	if want := `A { M required useKeyTab=true keyTab = "file:` + dir + "/zookeeper-1.keytab\"; };\n// keyTab=missing\n"; string(text) != want || string(keys) != "keys" {
		t.Errorf("got %q with keytab %q", text, keys)
	}
}
