package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// observer counts the output of a process without keeping it, and reads the peak of its memory.
type observer struct {
	cmd          *exec.Cmd
	bytes, lines int
	peakKiB      int
}

func (o *observer) Write(b []byte) (int, error) {
	o.bytes += len(b)
	o.lines += bytes.Count(b, []byte("\n"))
	if peak, err := testkit.PeakResidentBytes(o.cmd.Process.Pid); err == nil { // it may have exited
		o.peakKiB = int(peak >> 10)
	}
	return len(b), nil
}

// Memory does not grow with the number of children in a list.
func TestListsTakeNoMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: this makes 60,000 nodes")
	}
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	const few, many = 10_000, 50_000 // both are more than a page, so that what grows is what is kept
	var paths []string
	for parent, children := range map[string]int{"/few": few, "/many": many} {
		paths = append(paths, parent)
		for i := range children {
			paths = append(paths, fmt.Sprintf("%s/%0200d", parent, i))
		}
	}
	fill(t, c, paths)
	if _, err := os.Stat("/proc/self/status"); err != nil {
		t.Skipf("how large a process is cannot be seen here: %v", err)
	}
	list := func(args ...string) *observer {
		t.Helper()
		o := &observer{cmd: exec.Command("cox", args...)}
		o.cmd.Env = append(os.Environ(), "COXSWAIN_SERVERS="+cluster.Addrs()[0], "GORACE="+goRace,
			"GOGC=20") // little garbage, whatever the machine
		o.cmd.Stdout, o.cmd.Stderr = o, os.Stderr
		if err := o.cmd.Run(); err != nil {
			t.Fatalf("cox %v: %v", args, err)
		}
		return o
	}
	for _, args := range [][]string{
		{"ls"}, {"--json", "ls"}, {"ls", "-l"}, {"ls", "-R"}, {"--json", "ls", "-R"}, {"--json", "find"}, {"du"},
	} {
		less, more := list(append(args, "/few")...), list(append(args, "/many")...)
		t.Logf("%v: %d KiB for %d children, %d KiB for %d (%d bytes, %d lines)",
			args, less.peakKiB, few, more.peakKiB, many, more.bytes, more.lines)
		if more.bytes < many*200 {
			t.Errorf("%v prints %d bytes", args, more.bytes)
		}
		if grown := more.peakKiB - less.peakKiB; less.peakKiB == 0 || grown > many*200/1024 {
			t.Errorf("%v takes %d KiB more for %d children more", args, grown, many-few)
		}
	}
}
