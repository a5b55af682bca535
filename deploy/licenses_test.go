package deploy_test

import (
	"errors"
	"os/exec"
	"regexp"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

func TestLicensesCoverLinkedModules(t *testing.T) {
	if err := errors.Join(binaries.Track("licenses"), binaries.TrackSources("cmd/coxswain", "cmd/cox")); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "./licenses").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out[max(0, len(out)-500):])
	}
	for _, want := range []string{`dragonboat/v4@\S+ NOTICE`, `memberlist@\S+ LICENSE =+\s+Mozilla Public License`} {
		if !regexp.MustCompile(want).Match(out) {
			t.Errorf("no match for %s", want)
		}
	}
}
