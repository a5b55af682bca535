package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
)

// Logins, also failed ones, and writes are in the audit log, without data and secrets.
func TestTheAuditLogTellsWhoHasDoneWhat(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "audit")
		s := startWithUsers(t, func(c *Config) { c.AuditLog = file })
		createAll(t, s, "/a", "hidden")
		loginAs(t, s, "root", "hidden too")
		loginAs(t, s, "hidden-password", "root")
		stranger := open(t, s)
		stranger.ask(create("/a"))
		stranger.want("1 NodeExists /a")
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSpace(string(content)), "\n")
		want := [][]string{
			{`"user":"root","super":true,"session":"0x`, `"operation":"login","result":"OK"`},
			{`"user":"root","super":true,"session":"0x`, `"operation":"create","path":"/a","result":"OK","zxid":`},
			{`"user":"root","address":"127.0.0.1:`, `"operation":"login","result":"AuthFailed"`},
			{`"user":"","address":"127.0.0.1:`, `"operation":"login","result":"AuthFailed"`},
			{`"user":"","session":"0x`, `"operation":"create","path":"/a","result":"NodeExists"`},
		}
		if len(lines) != len(want) || strings.Contains(string(content), "hidden") {
			t.Fatalf("the log has\n%s", content)
		}
		for i, parts := range want {
			for _, part := range parts {
				if !strings.Contains(lines[i], part) {
					t.Errorf("line %d is %s, want %s", i+1, lines[i], part)
				}
			}
		}
	})
}

func TestAuditLogMarksGapAfterCrash(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir, file := t.TempDir(), filepath.Join(t.TempDir(), "audit")
		run := func(paths ...string) string {
			s := startOne(t, func(c *Config) { c.DataDir, c.AuditLog = dir, file })
			if _, err := os.Stat(filepath.Join(dir, auditOpenName)); err != nil {
				t.Fatal(err)
			}
			for _, path := range paths {
				p := open(t, s)
				p.ask(create(path))
				p.next()
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			content, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			return string(content)
		}
		written := run("/a", "/b", "/c") // zxids 2, 4 and 6
		if got := run(); got != written {
			t.Fatalf("after a clean stop, the log has\n%s", got)
		}

		// A crash leaves the marker, and a log that ends within the second line.
		cut := written[:strings.Index(written, "/b")]
		if err := errors.Join(os.WriteFile(file, []byte(cut), 0o600), createMarker(filepath.Join(dir, auditOpenName))); err != nil {
			t.Fatal(err)
		}
		marked := run()
		if !strings.HasSuffix(marked, `did not stop cleanly","zxid_from":2,"zxid_to":6}`+"\n") {
			t.Fatalf("after a crash, the log has\n%s", marked)
		}
		if got := run(); got != marked {
			t.Fatalf("after another clean stop, the log has\n%s", got)
		}
	})
}

// lineFunc is the writer of a log that is a function.
type lineFunc func(line string)

func (f lineFunc) Write(line []byte) (int, error) { f(string(line)); return len(line), nil }

// Who reads in the log that clients are turned away, or served again, finds that it is so.
func TestTheLogTellsOfTheAuditLogWhatIsSo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "logs")
		makeDir := func() {
			if err := os.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		makeDir()
		var s atomic.Pointer[Server]
		right := make(chan bool, 1)
		log := zerolog.New(lineFunc(func(line string) {
			if strings.Contains(line, string(health.AuditLogFailing)) {
				right <- strings.Contains(line, "rejected") == (s.Load().conns.unaudited.Load())
			}
		}))
		s.Store(startOne(t, func(c *Config) { c.AuditLog, c.Log = filepath.Join(dir, "audit"), &log }))
		p := open(t, s.Load())
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		p.ask(create("/a"))
		if !<-right {
			t.Error("the log says that clients are turned away, and they are served")
		}
		makeDir()
		if !<-right {
			t.Error("the log says that all is well again, and clients are turned away")
		}
		open(t, s.Load())
	})
}

// While a required audit log cannot be written, clients are turned away; afterwards they are served again.
func TestNobodyIsServedWithoutARequiredAuditLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "logs")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		s := startOne(t, func(c *Config) { c.AuditLog = filepath.Join(dir, "audit") })
		first := open(t, s)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		first.ask(create("/first"))
		served := func() bool { return !s.conns.unaudited.Load() }
		testkit.Eventually(t, "the server notices that there is no directory", func() bool { return !served() })
		if w := turnedAway(connect(t, s)); w.Code != wire.CodeBusy || !strings.Contains(w.Detail, "audit log") || s.IsReady() {
			t.Errorf("without a directory: %v %s; ready: %v", w.Code, w.Detail, s.IsReady())
		}
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the server notices the directory", served)
		p := open(t, s)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		p.ask(create("/a"))
		p.want("1 OK", "goodbye Busy")
		if err := os.Mkdir(dir, 0o700); err != nil { // the last line is written when the server closes
			t.Fatal(err)
		}
	})
}

func TestServerDoesNotStartWithUnwritableAuditLog(t *testing.T) {
	_, err := Start(Config{
		DataDir: t.TempDir(), ClientAddr: "127.0.0.1:0", RaftAddr: ports.One(t), AuditLog: filepath.Join(t.TempDir(), "missing", "audit"),
	})
	if err == nil || !strings.Contains(err.Error(), "--audit-log") {
		t.Errorf("got %v", err)
	}
}
