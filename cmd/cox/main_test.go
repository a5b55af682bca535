package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/rogpeppe/go-internal/testscript"
)

var update = flag.Bool("update", false, "write what the commands print into the golden files")

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "cox" {
		// What is ignored here, as SIGINT in a shell's background, would be ignored by every program that a test starts.
		for _, s := range run.TerminationSignals {
			if signal.Ignored(s) {
				signal.Notify(make(chan os.Signal, 1), s)
			}
		}
		testkit.ParallelAtLeast(4) // most wait for a server, or for a program to end
	}
	testscript.Main(m, map[string]func(){"cox": main})
}

// TestScripts runs the command lines of testdata/script, each file with a server of its own. They are the specification of
// what a user sees.
func TestScripts(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir: "testdata/script", RequireExplicitExec: true, UpdateScripts: *update, Setup: setUpScript,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"exits": exits, "eventually": eventually, "cmpzxid": cmpzxid, "capture": capture},
	})
}

// setUpScript starts a script's servers when its turn comes. The idle servers of all waiting scripts
// would starve the running ones under the race detector.
func setUpScript(e *testscript.Env) error {
	t := e.T().(testing.TB)
	super := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:rootpass\n"), 0o600); err != nil {
		return err
	}
	start := func() string {
		return servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile = super }).Addrs()[0]
	}
	e.Setenv("COXSWAIN_SERVERS", start())
	if strings.Contains(t.Name(), "/mirror") || strings.HasSuffix(t.Name(), "/move") {
		e.Setenv("SOURCE", start())
	}
	nobody := ports.Refusing(t, 2)
	e.Setenv("NOBODY", nobody[0])
	e.Setenv("NOBODY_ELSE", nobody[1])
	e.Setenv("TZ", "UTC")
	e.Setenv("GORACE", goRace)
	return os.WriteFile(filepath.Join(e.WorkDir, "big"), make([]byte, dataMax+1), 0o600)
}

// goRace is the environment variable GORACE of commands. Under the race detector each one would linger for a second, and one with a data
// race would end with the status that a script expects.
const goRace = "atexit_sleep_ms=0 halt_on_error=1"

// dataMax is the most that a node holds.
const dataMax = 1 << 20

// capture checks stdout, and sets a variable to the pattern's only group: capture ID '^Queued (.*)$'.
func capture(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: capture VARIABLE PATTERN")
	}
	match := regexp.MustCompile("(?m)" + args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
	if len(match) != 2 {
		ts.Fatalf("no match for %#q in stdout", args[1])
	}
	ts.Setenv(args[0], match[1])
}

// exits runs a command and checks its exit status: exits 2 cox crate.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits STATUS COMMAND…")
	}
	status := 0
	err := ts.Exec(args[1], args[2:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		status = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if strconv.Itoa(status) != args[0] {
		ts.Fatalf("exit status %d, want %s", status, args[0])
	}
}

// eventually repeats a command until it succeeds: eventually cox exists /a.
func eventually(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: eventually COMMAND…")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	ts.Check(testkit.Wait(ctx, func() bool { return ts.Exec(args[0], args[1:]...) == nil }))
}

// cmpzxid compares the output with a file that has ZXID where the output has numbers of transactions.
func cmpzxid(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: cmpzxid FILE")
	}
	got := regexp.MustCompile(`0x[0-9a-f]+`).ReplaceAllString(ts.ReadFile("stdout"), "ZXID")
	if want := ts.ReadFile(args[0]); got != want {
		ts.Fatalf("output:\n%s\nwant:\n%s", got, want)
	}
}

// TestHelp compares what help says with testdata/help.txt, all commands in one file. Run with -update after a change, and
// read the difference: it is what users learn from.
func TestHelp(t *testing.T) {
	help := func(topic string) string {
		var out strings.Builder
		command.Main(t.Context(), verbs.All(), strings.Fields("cox help "+topic), nil, &out, &out)
		return out.String()
	}
	got := help("") + "\n== cox help all\n\n" + help("all")
	for _, v := range verbs.All() {
		for _, topic := range append([]*command.Verb{v}, v.Subcommands...) {
			got += "\n== cox help " + topic.Name + "\n\n" + help(topic.Name)
		}
	}
	for i, line := range strings.Split(got, "\n") {
		if len([]rune(line)) > render.WidthDefault || strings.TrimRight(line, " ") != line {
			t.Errorf("line %d is too long or ends with a space: %q", i+1, line)
		}
	}
	const golden = "testdata/help.txt"
	if *update {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("help differs from %s:\n%s", golden, got)
	}
}
