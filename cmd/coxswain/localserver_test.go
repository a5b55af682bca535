package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func writeConfig(t *testing.T, lines ...string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "coxswain.yaml")
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestEveryCommandForServerHasConfigFlag(t *testing.T) {
	for all := commands(nil); len(all) > 0; all = append(all[1:], all[0].Subcommands...) {
		has := func(name string) bool {
			return slices.ContainsFunc(all[0].Flags, func(f cli.Flag) bool { return f.Names()[0] == name })
		}
		if (has("data-dir") || has("servers")) && !has("config") {
			t.Errorf("%s lacks --config", all[0].Name)
		}
	}
}

func TestConfigSelectsServer(t *testing.T) {
	t.Parallel()
	s := startProcess(t)
	config, broken := writeConfig(t, "data-dir: "+s.dir), writeConfig(t, "no-such-key: 1")
	for _, command := range []string{"health", "reload", "members list", "backup " + filepath.Join(t.TempDir(), "b")} {
		expectProgram(t, 0, "", append(strings.Fields(command), "--config", config)...)
	}
	expectProgram(t, 1, "another coxswain is running", "members", "recover", "--config", config)
	expectProgram(t, 2, "no-such-key", "health", "--config", broken)
	expectProgram(t, 0, "ready", "health", "--config", broken, "--data-dir", s.dir)
}
