package buildinfo

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

func TestInfoNamesVersionAndCommit(t *testing.T) {
	const source = " (commit 0123456789ab, 2026-01-02T03:04:05Z)"
	checkout := []debug.BuildSetting{
		{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"},
		{Key: "vcs.time", Value: "2026-01-02T03:04:05Z"},
	}
	for _, test := range []struct {
		name     string
		module   string // version
		settings []debug.BuildSetting
		want     string
	}{
		{"checkout of a tag", "v1.2.3", checkout, source},
		{"checkout without a tag", "v0.0.0-20260102030405-0123456789ab", checkout, source},
		{"checkout, module version unknown", "(devel)", checkout, source},
		{"go install without a tag", "v0.0.0-20260102030405-0123456789ab", nil, source},
		{"go install after a tag, files changed", "v1.2.4-0.20260102030405-0123456789ab+dirty", nil, source},
		{"go install of a tag", "v1.2.3", nil, ""},
		{"copy of the files", "(devel)", nil, ""},
		{"nothing recorded", "", nil, ""},
	} {
		got := of(&debug.BuildInfo{Main: debug.Module{Version: test.module}, Settings: test.settings})
		if want := "v" + strings.TrimSpace(version) + test.want; got.String() != want {
			t.Errorf("%s: %s, want %s", test.name, got, want)
		}
	}
}

func TestVersionIsTheSameEverywhere(t *testing.T) {
	for file, pattern := range map[string]string{
		"client/python/pyproject.toml":   `(?m)^version = "(.*)"`,
		"client/typescript/package.json": `(?m)^  "version": "(.*)"`,
		"deploy/chart/Chart.yaml":        `(?m)^version: (\S+)`,
		"CHANGELOG.md":                   `(?m)^## (\S+)`,
	} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		found := regexp.MustCompile(pattern).FindSubmatch(text)
		if want := strings.TrimSpace(version); found == nil || string(found[1]) != want {
			t.Errorf("%s does not state version %s; see docs/contributing.md#releasing", file, want)
		}
	}
}
