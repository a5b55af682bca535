package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/exportcmd"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// everyKind returns operations that create nodes of every kind with every kind of data.
func everyKind(n int) []client.Op {
	data := [][]byte{
		nil, []byte("text"), []byte("Größe 日本語 😀"), []byte("{\"json\": [1, \"a\"]}\n"), []byte("\r\n\t\x00\x1b\x7f\u2028\u202e\ufeff\ufffd"), {0xff, 0x00, 0xfe},
		[]byte("cut: \xe6\x97"), []byte(`\ud800 \u0041 <&>`), []byte(strings.Repeat("long ", 1000)),
	}
	names := []string{"plain", "with space", "größe", "日本", "a\"b\\c'", "-dash", "{}", "job-0000000007", "a-b", "a"}
	ops := []client.Op{client.CreateOp("/from", []byte("root"))}
	for parent := 0; len(ops) < n; parent++ {
		path := fmt.Sprintf("/from/%s %d", names[parent%len(names)], parent)
		ops = append(ops, client.CreateOp(path, data[parent%len(data)]))
		for i := 0; i < 99 && len(ops) < n; i++ {
			child := fmt.Sprintf("%s/%s%d", path, names[i%len(names)], i)
			var options []client.CreateOption
			switch i % 7 {
			case 1:
				options = append(options, client.Container())
			case 2:
				options = append(options, client.TTL(time.Hour+time.Duration(i)*time.Millisecond))
			}
			ops = append(ops, client.CreateOp(child, data[(parent+i)%len(data)], options...))
		}
	}
	return ops
}

// withoutEnd removes the last line of an export, which has the cluster's zxid.
func withoutEnd(export string) string {
	nodes, _, _ := strings.Cut(export, `{"end":`)
	return nodes
}

var exportNodes = flag.Int("export.nodes", 0, "nodes to export and import; 0: 20,000, fewer with -short")

// An export that was imported elsewhere is exported as the same file. This test is not parallel,
// because its large transactions need the CPU to finish within cox's timeout.
func TestExportImportExportIsTheSame(t *testing.T) {
	nodes := *exportNodes
	switch {
	case nodes > 0:
	case testing.Short():
		nodes = 3_000
	default:
		nodes = 20_000
	}
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	for some := range slices.Chunk(everyKind(nodes), 500) {
		if _, err := c.Multi(t.Context(), some...); err != nil {
			t.Fatal(err)
		}
	}
	status, first, stderr := cox(cluster, "", "export", "/from")
	if status != command.ExitDone || strings.Count(first, "\n") != nodes+2 {
		t.Fatalf("export: exit status %d, %d lines, %s", status, strings.Count(first, "\n"), stderr)
	}
	other := servertest.Start(t, 1)
	status, stdout, stderr := cox(other, first, "import", "-")
	want := fmt.Sprintf("Imported /from (%d created; in parts: more than one transaction takes)\n", nodes)
	if status != command.ExitDone || stdout != want {
		t.Fatalf("import: exit status %d, %q, %s", status, stdout, stderr)
	}
	if status, second, stderr := cox(other, "", "export", "/from"); status != command.ExitDone || withoutEnd(second) != withoutEnd(first) {
		t.Errorf("the second export differs: exit status %d, %d bytes, the first has %d; %s", status, len(second), len(first), stderr)
	}
	if status, stdout, stderr := cox(other, first, "diff", "-", "/from"); status != command.ExitDone || stdout != "" {
		t.Errorf("diff: exit status %d, %.200q, %s", status, stdout, stderr)
	}
}

// Clients of ZooKeeper tell null data from empty ones, so an export, an import and a comparison keep them apart.
func TestExportKeepsNullData(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	if _, err := c.Multi(t.Context(), client.CreateOp("/from", nil), plumbing.NullData(client.CreateOp("/from/null", nil)), client.CreateOp("/from/set", nil)); err != nil {
		t.Fatal(err)
	}
	const want = `{"coxswain_export":2,"root":"/from"}
{"path":".","sequence":2}
{"path":"null","null":true}
{"path":"set"}
`
	_, first, stderr := cox(cluster, "", "export", "/from")
	if withoutEnd(first) != want {
		t.Errorf("%s, %s", first, stderr)
	}
	if status, _, stderr := cox(cluster, first, "import", "--to", "/copy", "-"); status != command.ExitDone {
		t.Fatal(stderr)
	}
	if _, err := c.Multi(t.Context(), plumbing.NullData(client.SetOp("/from/set", nil))); err != nil {
		t.Fatal(err)
	}
	if _, stdout, _ := cox(cluster, "", "diff", "/copy", "/from"); stdout != "-{\"path\":\"set\"}\n+{\"path\":\"set\",\"null\":true}\n" {
		t.Errorf("diff: %s", stdout)
	}
	if status, _, stderr := cox(cluster, strings.Replace(first, `"set"`, `"set","null":true`, 1), "import", "--to", "/copy", "--replace", "-"); status != command.ExitDone {
		t.Fatal(stderr)
	}
	if status, stdout, _ := cox(cluster, "", "diff", "/copy", "/from"); status != command.ExitDone || stdout != "" {
		t.Errorf("after an import that replaces: %s", stdout)
	}
}

// An import that was interrupted does the rest when it is run again.
func TestImportAgainDoesTheRest(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	file := filepath.Join(t.TempDir(), "export.jsonl")
	var text strings.Builder
	text.WriteString(`{"coxswain_export":1,"root":"/many"}` + "\n")
	for i := range 2_500 {
		fmt.Fprintf(&text, `{"path":"%04d","data":"%d"}`+"\n", i, i)
	}
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	c := cluster.Client(t)
	ops := []client.Op{client.CreateOp("/many", nil)}
	for i := range 900 { // as a part of the import has made them
		ops = append(ops, client.CreateOp(fmt.Sprintf("/many/%04d", i), fmt.Append(nil, i)))
	}
	if _, err := c.Multi(t.Context(), ops...); err != nil {
		t.Fatal(err)
	}
	if status, _, stderr := cox(cluster, "", "import", "--atomic", file); status != command.ExitFailed || !strings.Contains(stderr, "1600 changes") {
		t.Errorf("--atomic: exit status %d, %s", status, stderr)
	}
	status, stdout, stderr := cox(cluster, "", "--json", "import", file)
	if want := `{"path":"/many","created":1600,"set":0,"deleted":0,"unchanged":901,"atomic":false}` + "\n"; status != command.ExitDone || stdout != want {
		t.Errorf("exit status %d, %q, %s", status, stdout, stderr)
	}
	if n, err := c.Descendants(t.Context(), "/many"); n != 2_500 || err != nil {
		t.Errorf("there are %d nodes, %v", n, err)
	}
}

// Nodes of the largest size need a transaction of their own.
func TestImportOfLargeNodes(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	if _, _, err := c.Create(t.Context(), "/large", nil); err != nil {
		t.Fatal(err)
	}
	for i := range 2 {
		data := []byte(strings.Repeat("\x00", dataMax-i) + strings.Repeat("\xff", i))
		if _, _, err := c.Create(t.Context(), fmt.Sprintf("/large/%d", i), data); err != nil {
			t.Fatal(err)
		}
	}
	_, text, _ := cox(cluster, "", "export", "/large")
	if status, stdout, stderr := cox(cluster, text, "import", "--to", "/copy", "-"); status != command.ExitDone || !strings.HasPrefix(stdout, "Imported /copy (3 created; in parts") {
		t.Errorf("exit status %d, %q, %s", status, stdout, stderr)
	}
	if status, stdout, stderr := cox(cluster, "", "diff", "/large", "/copy"); status != command.ExitDone {
		t.Errorf("the copy differs: exit status %d, %.200q, %s", status, stdout, stderr)
	}
}

// An import means the same however an editor has saved it.
func TestImportSavedByAnyEditor(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	for form, text := range saved("{\"coxswain_export\":1,\"root\":\"/a\"}\n{\"path\":\"größe\",\"data\":\"10 Å\"}\n") {
		if status, _, stderr := cox(cluster, text, "import", "-"); status != command.ExitDone {
			t.Errorf("%s: exit status %d, %s", form, status, stderr)
		}
		if _, stdout, _ := cox(cluster, "get /a/größe\ndeleteall /a\n"); stdout != "10 Å\nDeleted /a (2 nodes)\n" {
			t.Errorf("%s: %q", form, stdout)
		}
	}
}

// A node that another session changes between the comparison and the write is not overwritten.
func TestImportNoticesOthers(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	fill(t, c, []string{"/a", "/a/b"})
	file, err := export.Read(strings.NewReader(`{"coxswain_export":1,"root":"/a"}`+"\n"+`{"path":"b","data":"file"}`+"\n"), export.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	_, _, stderr := coxWith(t.Context(), cluster, func(call *command.Call) error {
		p := &exportcmd.ImportPlan{Call: call, File: file, Replace: true}
		if err := p.Make(); err != nil {
			return err
		}
		if _, err := c.Set(t.Context(), "/a/b", []byte("other")); err != nil {
			return err
		}
		return p.CarryOut()
	}, "", "test")
	if stderr != "cox: mismatch: /a/b (modified by another session during the import; run it again)\n" {
		t.Error(stderr)
	}
	if node, err := c.Get(t.Context(), "/a/b"); err != nil || string(node.Data) != "other" {
		t.Errorf("%q %v", node.Data, err)
	}
}
