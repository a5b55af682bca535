package upgrade_test

import (
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/coxswain-io/coxswain/internal/base/buildinfo"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// pip, apt and Helm keep an installed package if the new one has the same version. All packages
// share one version, so a change to any of them must raise it.
func TestChangedPackagesHaveNewVersion(t *testing.T) {
	latest := releases.Latest
	previous := run(t, releases.Source(t, latest), "sed", "-n", "s/^version: /v/p", "deploy/chart/Chart.yaml")
	previous = strings.TrimSpace(previous)
	if !semver.IsValid(previous) {
		t.Fatalf("release %.8s has the invalid version %q", latest, previous)
	}
	current := buildinfo.Read().Version
	if semver.Compare(current, previous) > 0 {
		return
	}
	check(t, binaries.TrackInModule("client/python", "client/typescript/src", "deploy", "docs"))
	check(t, binaries.TrackSources("cmd/coxswain", "cmd/cox"))
	changed := run(t, "../../..", "git", "diff", "--name-only", latest, "--", ".",
		":!*_test.go", ":!*/testdata/*", ":!internal/test", ":!bench", ":!Makefile", ":!.ci", ":!.github")
	if changed != "" {
		t.Errorf("release %.8s has version %s, but these files changed; run make version:\n%s", latest, previous, changed)
	}
}
