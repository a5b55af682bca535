package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// A script always has a session, so it shows what each command prints in one.
func TestSingleReadCommitsNothing(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	if status, _, stderr := cox(cluster, "create /a x\ncreate /a/b y\nconfig set limits 1\nqueue put jobs x\n"); status != 0 {
		t.Fatal(stderr)
	}
	// A script ends each value with a newline and numbers its errors, and its session takes zxids.
	scriptOnly := regexp.MustCompile(`\n$|line 1: |"end":.*`)
	normal := func(output string) string { return scriptOnly.ReplaceAllString(output, "") }
	for _, line := range []string{
		"get /a", "get /none", "get /a --level session", "get /a --at-least 1", "stat /a", "exists /a", "ls -R /a", "tree /a",
		"find /a", "grep x /a", "du /a", "getAllChildrenNumber /a", "getEphemerals", "getAcl /a", "export /a", "sync", "whoami",
		"why /a", "listquota /a", "config get limits", "config list", "queue length jobs", "queue items jobs", "service list",
		"user list", "role list", "namespace list", "mirror status",
	} {
		wantStatus, want, wantErr := cox(cluster, line+"\n")
		before := cluster.Server(0).Status().Zxid
		status, stdout, stderr := cox(cluster, "", strings.Fields(line)...)
		if after := cluster.Server(0).Status().Zxid; after != before {
			t.Errorf("%s moved the zxid from %v to %v", line, before, after)
		}
		if status != wantStatus || normal(stdout) != normal(want) || normal(stderr) != normal(wantErr) {
			t.Errorf("%s: got %d, %q, %q; want %d, %q, %q", line, status, stdout, stderr, wantStatus, want, wantErr)
		}
		if status == command.ExitUsage {
			t.Errorf("%s: exit status %d, %q", line, status, stderr)
		}
	}
}
