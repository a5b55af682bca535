package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"strings"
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

// ls and du stream their objects field by field, so no type ties them to the JSON reference.
func TestStreamedJSONMatchesReference(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/shell-json.md")
	if err != nil {
		t.Fatal(err)
	}
	cluster := servertest.Start(t, 1)
	fill(t, cluster.Client(t), []string{"/a", "/a/b"})
	for command, options := range map[string]string{"ls": "--page 1", "ls -l": "--page 1", "ls -R": "", "du": "--memory"} {
		status, printed, stderr := cox(cluster, "", strings.Fields("--json "+command+" "+options+" /a")...)
		var fields map[string]any
		if status != 0 || json.Unmarshal([]byte(printed), &fields) != nil {
			t.Fatalf("%s exits with %d and prints %s%s", command, status, printed, stderr)
		}
		_, table, _ := strings.Cut(string(page), "### Output of `"+command+"`\n")
		table, _, _ = strings.Cut(table, "\n#")
		for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)\\??` \\| (\\w*)").FindAllStringSubmatch(table, -1) {
			name, kind := row[1], reflect.ValueOf(fields[row[1]]).Kind()
			want := map[string]reflect.Kind{"string": reflect.String, "number": reflect.Float64, "boolean": reflect.Bool, "array": reflect.Slice, "": reflect.Map}
			if kind != want[row[2]] {
				t.Errorf("%s prints %s as %v, want %s", command, name, kind, row[2])
			}
			delete(fields, name)
		}
		if len(fields) > 0 {
			t.Errorf("the reference of %s lacks %v", command, fields)
		}
	}
}
