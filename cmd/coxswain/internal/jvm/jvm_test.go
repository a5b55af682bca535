package jvm

import (
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// withFiles returns a process whose working directory contains files.
func withFiles(t *testing.T, files map[string]string) *Process {
	p := &Process{proc: t.TempDir(), started: time.Now()}
	if err := os.Mkdir(filepath.Join(p.proc, "cwd"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		if err := os.WriteFile(p.path(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

func TestOptionsFromEverySource(t *testing.T) {
	p := withFiles(t, map[string]string{
		"first":  "# -Dcomment=1\r\n-Dfile=\"a \\\r\n   b\\t\" -Dline=lost -cp\r\n",
		"second": "-Dopen='no end\n-Dflag",
		"vm":     "-Dvm='x#y z'",
	})
	err := p.parse(
		[]string{"@first", "lib.jar", "-Dline=a b", "-Dlast=lost", "--add-opens", "a/b=c", "-XX:VMOptionsFile=vm", "Main", "zoo.cfg", "-Dargument=1"},
		[]string{`JAVA_TOOL_OPTIONS=-Dtool="a b" -Djdk=lost`, "JDK_JAVA_OPTIONS=-Djdk=1 @second", "_JAVA_OPTIONS=-Dlast=1", "JAVA_OPTS=-Dscript=1"})
	want := map[string]string{"file": "a b\t", "line": "a b", "open": "no end", "flag": "", "vm": "x#y z", "tool": "a b", "jdk": "1", "last": "1"}
	if err != nil || !maps.Equal(p.Properties, want) || p.Main != "Main" || p.Args[0] != "zoo.cfg" || len(p.Files) != 3 {
		t.Errorf("got %+v, %v", p, err)
	}
}

func TestLostOptionsAreAnError(t *testing.T) {
	p := withFiles(t, map[string]string{"args": ""})
	for _, option := range []string{"@missing", "-XX:VMOptionsFile=missing"} {
		if p.parse([]string{option, "Main"}, nil) == nil {
			t.Errorf("%s was accepted", option)
		}
	}
	if err := p.CheckUnchanged("args"); err != nil {
		t.Error(err)
	}
	if p.started = p.started.Add(-time.Minute); p.CheckUnchanged("args") == nil {
		t.Error("a file that is newer than the process counts as unchanged")
	}
}

func TestListeningFindsThisProcess(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dir, _ := filepath.EvalSymlinks(t.TempDir())
	t.Chdir(dir)
	addr := listener.Addr().String()
	p, err := Listening(addr)
	if runtime.GOOS != "linux" {
		if err == nil {
			t.Error("no error without /proc")
		}
	} else if err != nil || p.Dir != dir || time.Since(p.started).Abs() > time.Hour {
		t.Errorf("got %+v, %v", p, err)
	}
	if _, err := Listening(strings.Replace(addr, ".1:", ".2:", 1)); err == nil {
		t.Error("found a listener on another address")
	}
	listener.Close()
}

func FuzzParsers(f *testing.F) {
	f.Add("-Da='b\\\n c' # d\n 0: 0100007F:0885 00000000:0000 0A 0:0 0:0 0 0 0 77")
	f.Fuzz(func(t *testing.T, text string) {
		listeners(text, &net.TCPAddr{Port: 2181})
		got := split(text, true)
		want := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n\r\f", r) })
		if !strings.ContainsAny(text, `"'#`) && !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
