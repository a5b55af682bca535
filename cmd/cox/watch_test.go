package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// watch continues after a lost connection and in a new session, until Ctrl-C.
func TestWatchContinues(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	begin := c.LastZxid()
	p := start(t, cluster, "watch", "-r", "--since", begin.String(), "--values", "/")
	change := func(path, data string) {
		t.Helper()
		_, stat, err := c.Create(t.Context(), path, []byte(data))
		if err != nil {
			t.Fatal(err)
		}
		p.expects(t, fmt.Sprintf("Created          %v  %s = %s", stat.Czxid, path, data))
	}
	change("/a", "two words")
	cluster.CutClients(0)
	change("/b", "\\x1b")
	for e, err := range c.Sessions(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		if e.ID != c.Session().ID {
			cluster.ExpireSession(e.ID)
		}
	}
	change("/c", "")
	if err := p.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if status, rest := p.ended(); status != command.ExitDone || rest != "" {
		t.Errorf("exit status %d, %q", status, rest)
	}
	if text := p.stderr.String(); !strings.Contains(text, "cox: session ended; the watch continues in a new one\n") {
		t.Errorf("stderr: %q", text)
	}
}

// Ctrl-C also ends the program that runs for an event.
func TestWatchProgramInterrupted(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	begin := c.LastZxid()
	if _, _, err := c.Create(t.Context(), "/a", nil); err != nil {
		t.Fatal(err)
	}
	began := filepath.Join(t.TempDir(), "began")
	p := start(t, cluster, "watch", "--since", begin.String(), "/a", "--", "sh", "-c", "echo began; exec cat "+fifo(t, began))
	p.expects(t, "began")
	if err := p.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if status, rest := p.ended(); status != command.ExitDone || rest != "" || p.stderr.String() != "" {
		t.Errorf("exit status %d, %q, %q", status, rest, p.stderr.String())
	}
}

func TestWatchProgramNeedsNoReadForChildren(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	begin := c.LastZxid()
	for _, path := range []string{"/a", "/a/b"} {
		if _, _, err := c.Create(t.Context(), path, []byte("of "+path)); err != nil {
			t.Fatal(err)
		}
	}
	gate := fifo(t, filepath.Join(t.TempDir(), "gate"))
	p := start(t, cluster, "watch", "--since", begin.String(), "--count", "2", "/a", "--",
		"sh", "-c", "echo $COXSWAIN_EVENT $(cat); [ $COXSWAIN_EVENT != Created ] || cat "+gate)
	p.expects(t, "Created of /a")
	cluster.Stop(0)
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.expects(t, "ChildrenChanged of /a")
}

// fifo makes a pipe to which nobody writes.
func fifo(t *testing.T, path string) string {
	t.Helper()
	if out, err := exec.Command("mkfifo", path).CombinedOutput(); err != nil {
		t.Skipf("no named pipes here: %v, %s", err, out)
	}
	return path
}

// A single command with -w prints the answer, waits for the event and ends.
func TestOneShotWatch(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	if _, _, err := c.Create(t.Context(), "/a", []byte("old")); err != nil {
		t.Fatal(err)
	}
	out, in := io.Pipe()
	status := make(chan int)
	go func() {
		s := command.Main(context.Background(), verbs.All(), []string{"cox", "-s", cluster.Addrs()[0], "get", "-w", "/a"}, strings.NewReader(""), in, io.Discard)
		in.Close()
		status <- s
	}()
	lines := bufio.NewScanner(out)
	if !lines.Scan() || lines.Text() != "old" {
		t.Fatalf("the first line is %q, %v", lines.Text(), lines.Err())
	}
	stat, err := c.Set(t.Context(), "/a", []byte("new"))
	if err != nil {
		t.Fatal(err)
	}
	if !lines.Scan() || lines.Text() != fmt.Sprintf("WATCHER:: DataChanged /a (zxid %v)", stat.Mzxid) {
		t.Errorf("the second line is %q, %v", lines.Text(), lines.Err())
	}
	if lines.Scan() {
		t.Errorf("there is a third line %q", lines.Text())
	}
	if s := <-status; s != command.ExitDone {
		t.Errorf("exit status %d", s)
	}
}

// A script prints events while it waits for its next line.
func TestScriptRelaysEvents(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	script, input := io.Pipe()
	output, out := io.Pipe()
	status := make(chan int)
	go func() {
		s := command.Main(context.Background(), verbs.All(), []string{"cox", "-s", cluster.Addrs()[0]}, script, out, io.Discard)
		out.Close()
		status <- s
	}()
	lines := bufio.NewScanner(output)
	if _, err := io.WriteString(input, "exists -w /later\n"); err != nil {
		t.Fatal(err)
	}
	if !lines.Scan() || lines.Text() != "false" {
		t.Fatalf("the first line is %q", lines.Text())
	}
	if _, _, err := c.Create(t.Context(), "/later", nil); err != nil {
		t.Fatal(err)
	}
	if !lines.Scan() || !strings.HasPrefix(lines.Text(), "WATCHER:: Created /later ") {
		t.Errorf("the second line is %q", lines.Text())
	}
	input.Close()
	if s := <-status; s != command.ExitDone {
		t.Errorf("exit status %d", s)
	}
}

// Any number of events is printed before the answer that follows them, in their order.
func TestManyEventsBeforeTheAnswer(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	const nodes = 700
	script := "create /w\naddWatch /w\naddWatch -m PERSISTENT /w/x\nmulti\n"
	for i := range nodes {
		script += fmt.Sprintf("create /w/%03d\n", i)
	}
	script += "end\nls /w\n"
	status, stdout, stderr := cox(cluster, script)
	lines := strings.Split(strings.TrimSuffix(stdout, "\n"), "\n")
	if status != command.ExitDone || len(lines) < 1+nodes {
		t.Fatalf("exit status %d, %d lines, %s", status, len(lines), stderr)
	}
	for i, line := range lines[1 : 1+nodes] {
		if !strings.HasPrefix(line, fmt.Sprintf("WATCHER:: Created /w/%03d (zxid 0x", i)) {
			t.Fatalf("line %d is %q", i+2, line)
		}
	}
	if rest := lines[1+nodes:]; rest[0] != "Created /w/000" || rest[len(rest)-1] != fmt.Sprint(nodes-1) {
		t.Errorf("behind the events comes %q, and at the end %.40q", rest[0], rest[len(rest)-1])
	}
}

// A watch that replaces another continues where that one ended.
func TestAddWatchReplaces(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	status, stdout, stderr := cox(cluster, "create /w\naddWatch -m PERSISTENT /w\ncreate /w/a\naddWatch /w\nset /w/a x\nls /w\n")
	var events []string
	for line := range strings.Lines(stdout) {
		if event, ok := strings.CutPrefix(line, "WATCHER:: "); ok {
			events = append(events, strings.SplitN(event, " (", 2)[0])
		}
	}
	if got := strings.Join(events, ", "); status != command.ExitDone || got != "ChildrenChanged /w, DataChanged /w/a" {
		t.Errorf("exit status %d, %s, %s", status, got, stderr)
	}
}
