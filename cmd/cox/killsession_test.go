package main

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// The ephemeral nodes of a killed session are deleted.
func TestKillSession(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c, victim := cluster.Client(t), cluster.Client(t)
	if _, _, err := victim.Create(t.Context(), "/e", nil, client.Ephemeral()); err != nil {
		t.Fatal(err)
	}
	id := victim.Session().ID.String()
	status, stdout, _ := cox(cluster, "", "sessions")
	if row := id + " "; status != command.ExitDone || !strings.Contains(stdout, "\n"+row) || strings.Count(stdout, "\n") != 4 {
		t.Errorf("sessions: exit status %d, %q", status, stdout)
	}
	status, stdout, stderr := cox(cluster, "", "find", "-owner", id)
	if status != command.ExitDone || stdout != "/e\n" {
		t.Errorf("find -owner: exit status %d, %q, %s", status, stdout, stderr)
	}
	status, stdout, stderr = cox(cluster, "", "kill-session", id)
	if status != command.ExitDone || !strings.HasPrefix(stdout, "Killed "+id+"; ") {
		t.Errorf("kill-session: exit status %d, %q, %s", status, stdout, stderr)
	}
	if _, there, err := c.Exists(t.Context(), "/e"); there || err != nil {
		t.Errorf("/e is there: %v, %v", there, err)
	}
	own := c.Session().ID
	if f := described(cluster, c.KillSession(t.Context(), own)); !strings.HasPrefix(f, "cox: bad arguments: session "+own.String()+" (") {
		t.Errorf("its own: %+v", f)
	}
	status, _, stderr = cox(cluster, "session\nkill-session "+id+"\n")
	if status != command.ExitFailed || !strings.HasPrefix(stderr, "cox: line 2: no session: session "+id) {
		t.Errorf("a second time: exit status %d, %q", status, stderr)
	}
}
