// Package compatible_test compares the promised Go names with those of the latest release. Run it
// with make compatible.
package compatible_test

import (
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/promise"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

const checkout = "../../.."

var apidiff = flag.String("apidiff", "", "the `PACKAGE@VERSION` of the apidiff command")

func TestPromisedNamesAreCompatible(t *testing.T) {
	if *apidiff == "" {
		t.Skip("needs the git history and a module proxy; run make compatible")
	}
	release := releases.Source(t, releases.Latest)
	before, after := load(t, release), load(t, checkout)
	t.Logf("%d names are promised", len(after.Promised))

	breaks := map[string][]string{}
	for _, name := range after.Unstable() {
		if before.Promised[name] != nil {
			breaks[name] = append(breaks[name], name+": marked as unstable")
		}
	}
	for _, change := range incompatibleChanges(t, release) {
		// A name that has left the promise was reported above, or follows one that was.
		if name := subject(change); before.Covers(name) && after.Covers(name) {
			breaks[name] = append(breaks[name], change)
		}
	}
	for _, name := range deliberate {
		if breaks[name] == nil {
			t.Errorf("%s is listed as a deliberate change, but has not changed", name)
		}
		delete(breaks, name)
	}
	for _, name := range slices.Sorted(maps.Keys(breaks)) {
		t.Errorf("%s\nThis breaks programs written for the latest release. Undo it, or list %s as deliberate.", strings.Join(breaks[name], "\n"), name)
	}
	for _, name := range slices.Sorted(maps.Keys(after.Promised)) {
		if before.Promised[name] == nil {
			t.Logf("new, and promised once released: %s", name)
		}
	}
}

func load(t *testing.T, root string) *promise.API {
	t.Helper()
	api, err := promise.Load(root)
	if err != nil {
		t.Fatal(err)
	}
	return api
}

// incompatibleChanges returns apidiff's report on the whole module. It includes the internal
// packages, because a promised alias may stand for one of their types.
func incompatibleChanges(t *testing.T, release string) (changes []string) {
	scratch := t.TempDir()
	run := func(dir, program string, args ...string) string {
		c := exec.CommandContext(t.Context(), program, args...)
		var stderr strings.Builder
		c.Dir, c.Env, c.Stderr = dir, append(os.Environ(), "GOBIN="+scratch, "GOGC=400"), &stderr
		out, err := c.Output()
		if err != nil {
			t.Fatalf("%v: %v: %s", c, err, &stderr)
		}
		return string(out)
	}
	run(scratch, "go", "install", *apidiff)
	tool, module := filepath.Join(scratch, "apidiff"), strings.TrimSuffix(promise.Module, "/")
	run(release, tool, "-m", "-allow-internal", "-w", filepath.Join(scratch, "before"), module)
	run(checkout, tool, "-m", "-allow-internal", "-w", filepath.Join(scratch, "after"), module)
	for line := range strings.Lines(run(scratch, tool, "-m", "-allow-internal", "-incompatible", "before", "after")) {
		change, ok := strings.CutPrefix(strings.TrimSpace(line), "- ")
		if !ok || subject(change) == "" {
			t.Fatalf("cannot parse apidiff's report: %s", line)
		}
		changes = append(changes, change)
	}
	return changes
}

var (
	changed  = regexp.MustCompile(`^(?:\./|package ` + regexp.QuoteMeta(promise.Module) + `)(.*?)(?:: |, method set of )`)
	receiver = regexp.MustCompile(`[(*)]|\[.*\]`)
)

// subject returns the name that one of apidiff's changes concerns, or "" if it is malformed.
func subject(change string) string {
	match := changed.FindStringSubmatch(change)
	if match == nil {
		return ""
	}
	return receiver.ReplaceAllString(match[1], "")
}

func TestSubject(t *testing.T) {
	for change, want := range map[string]string{
		"./client/admin.Require: changed from func() to func(bool)":   "client/admin.Require",
		"./client.(*Client).Get: removed":                             "client.Client.Get",
		"./recipes.(*Config[T]).Set: removed":                         "recipes.Config.Set",
		"./recipes.(*Hold).Fence, method set of *Leadership: removed": "recipes.Hold.Fence",
		"package " + promise.Module + "recipes/grpcresolver: removed": "recipes/grpcresolver",
		"Incompatible changes:":                                       "",
	} {
		if got := subject(change); got != want {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
	}
}
