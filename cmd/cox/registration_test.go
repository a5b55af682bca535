package main

import (
	"os"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// A registration that waits because another session has the node reports that session.
func TestRegistrationReportsTheOwner(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	for _, tt := range []struct{ command, path, done string }{
		{"group join web a", "/groups/web/a", "Joined /groups/web as a"},
		{"service register web a localhost:80", "/services/web/a", "Registered localhost:80 as a of web"},
		{"service register web b localhost:80 --check true", "/services/web/b", "Registered localhost:80 as b of web"},
	} {
		first := start(t, cluster, strings.Fields(tt.command)...)
		first.expects(t, tt.done)
		second := startShell(t, cluster, "exec cox "+tt.command)
		if want := "cox: waiting for " + tt.path + ", held by session 0x"; !second.lines.Scan() ||
			!strings.HasPrefix(second.lines.Text(), want) {
			t.Errorf("%q instead of %s", second.lines.Text(), want)
		}
		interrupt(t, first)
		second.expects(t, tt.done)
		interrupt(t, second)
	}
}

// A member joins again in the next session, and its program continues.
func TestMemberJoinsAgain(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	watch := start(t, cluster, "group", "watch", "web")
	p := start(t, cluster, "group", "join", "web", "a", "x", "--", "sh", "-c", `trap "exit 0" TERM; echo 1; while :; do sleep 0.01; done`)
	p.next(t)
	event := func(want string) {
		t.Helper()
		if !watch.lines.Scan() || !strings.HasPrefix(watch.lines.Text(), want) {
			t.Fatalf("%q instead of %s (%s)", watch.lines.Text(), want, watch.stderr.String())
		}
	}
	event("Joined   a  session ")
	members, err := recipes.NewGroup(c, "/groups/web").Members(t.Context())
	if err != nil || len(members) != 1 || string(members[0].Metadata) != "x" {
		t.Fatalf("%v, %v", members, err)
	}
	cluster.ExpireSession(members[0].Session)
	event("Left     a  session ")
	event("Joined   a  session ")
	if _, err := c.Set(t.Context(), "/groups/web/a", []byte("y")); err != nil {
		t.Fatal(err)
	}
	event("Changed  a  session ")
	if err := c.Delete(t.Context(), "/groups/web/a"); err != nil {
		t.Fatal(err)
	}
	event("Left     a  session ")
	if status, _ := p.ended(); status != command.ExitFailed || !strings.Contains(p.stderr.String(), "cox: lost: /groups/web/a: ") {
		t.Errorf("exit status %d, %q", status, p.stderr.String())
	}
	interrupt(t, watch)
}

// A service is registered when its check has passed. Then the check sets its health, and service watch prints each change.
func TestServiceCheck(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	sick := t.TempDir() + "/sick"
	if err := os.WriteFile(sick, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p := startShell(t, cluster, `exec cox service register web a1 localhost:80 --ttl 1s --check \
		'test ! -e `+sick+` || { echo first; echo worn out; exit 1; }'`)
	p.expects(t, "cox: not registered yet, the check fails: worn out")
	if _, stdout, stderr := cox(cluster, "", "service", "list", "web"); stdout != "" || stderr != "" {
		t.Errorf("%q, %q", stdout, stderr)
	}
	if err := os.Remove(sick); err != nil {
		t.Fatal(err)
	}
	p.expects(t, "Registered localhost:80 as a1 of web")
	watch := start(t, cluster, "service", "watch", "web")
	expect := func(want string) { // a slow machine's checks may take too long in between
		t.Helper()
		for watch.lines.Scan() {
			if watch.lines.Text() == want {
				return
			}
		}
		t.Fatalf("no %q: %s", want, watch.stderr.String())
	}
	expect("passing   a1  localhost:80")
	if err := os.WriteFile(sick, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expect("critical  a1  localhost:80  worn out")
	if err := os.Remove(sick); err != nil {
		t.Fatal(err)
	}
	expect("passing   a1  localhost:80")
	interrupt(t, p)
	expect("gone      a1  localhost:80")
	interrupt(t, watch)
}

// The program is started before the first check, because the check may need it.
func TestServiceCheckOfItsProgram(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	cluster := servertest.Start(t, 1)
	serves := t.TempDir() + "/serves"
	p := start(t, cluster, "service", "register", "web", "a1", "localhost:80", "--check", "test -e "+serves, "--",
		"sh", "-c", "touch "+serves+"; until cox service list web | grep -q passing; do :; done; exit 5")
	if status, rest := p.ended(); status != 5 || rest != "" {
		t.Errorf("exit status %d, %q, %q", status, rest, p.stderr.String())
	}
}
