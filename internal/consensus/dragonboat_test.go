package consensus

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/rs/zerolog"
)

func TestDragonboatVersionIsReviewed(t *testing.T) {
	const reviewed = dragonboatModule + " " + dragonboatVersion
	module, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(module), reviewed) {
		t.Errorf("go.mod no longer requires %s: follow doc.go, then update dragonboatVersion", reviewed)
	}
}

// This test replaces a global, so it must not run in parallel, as tests on virtual time do.
func TestOpenChecksDragonboatVersion(t *testing.T) {
	defer func() { readBuildInfo = debug.ReadBuildInfo }()
	linking := func(version string, replace *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Deps: []*debug.Module{
			{Path: "github.com/lni/dragonboat/v3", Version: "v3.3.8"},
			{Path: dragonboatModule, Version: version, Replace: replace},
		}}
	}
	for _, c := range []struct {
		name   string
		info   *debug.BuildInfo
		linked string // in the warning; empty if none is expected
	}{
		{"no module list", new(debug.BuildInfo), ""},
		{"no build information", nil, ""},
		{"supported", linking(dragonboatVersion, nil), ""},
		{"pinned", linking("v4.1.0", &debug.Module{Path: dragonboatModule, Version: dragonboatVersion}), ""},
		{"pinned to another", linking("v4.1.0", &debug.Module{Path: dragonboatModule, Version: "v4.2.0"}), dragonboatModule + "@v4.2.0"},
		{"fork", linking(dragonboatVersion, &debug.Module{Path: "example.com/fork", Version: dragonboatVersion}), "example.com/fork"},
		{"directory", linking(dragonboatVersion, &debug.Module{Path: "../copy", Version: "(devel)"}), "../copy"},
	} {
		readBuildInfo = func() (*debug.BuildInfo, bool) { return c.info, c.info != nil }
		var log strings.Builder
		n := newNode(t, 1, freeAddrs(t, 1))
		n.cfg.Log = zerolog.New(zerolog.SyncWriter(&log)).Level(zerolog.WarnLevel)
		n.start(t)
		n.stop(t)
		warned := strings.Contains(log.String(), "unsupported Dragonboat version")
		if warned != (c.linked != "") || !strings.Contains(log.String(), c.linked) {
			t.Errorf("%s: logged %q, want a warning about %q", c.name, log.String(), c.linked)
		}
	}

	readBuildInfo = func() (*debug.BuildInfo, bool) { return linking("v4.1.0", nil), true }
	const remedy = "replace " + dragonboatModule + " => " + dragonboatModule + " " + dragonboatVersion
	if _, err := Open(newNode(t, 1, freeAddrs(t, 1)).cfg, nil); err == nil || !strings.HasSuffix(err.Error(), remedy) {
		t.Errorf("with a newer version: got %v, want an error that ends in %q", err, remedy)
	}
}
