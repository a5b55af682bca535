//go:build planted

package planted

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
)

var patch = flag.String("planted.patch", "", "a diff against the project's root, given by its absolute `path`")

// violation matches a rule that a run has broken, with its time, or a property of a client history.
// That includes a cluster that stops making progress in simulated time (P12). A failure of the
// simulation itself, such as an undecided history or a timeout in real time, is not a catch.
const violation = `seed \d+: (at \S+|(\S+: )?P\d+): `

// TestPatchIsCaught plants the bug in a patch file, and runs CI's seeds until the first one fails.
func TestPatchIsCaught(t *testing.T) {
	if *patch == "" {
		t.Skip("run make suite NAME=planted-patch PATCH=file")
	}
	tree, err := overlay.Find()
	if err != nil {
		t.Fatal(err)
	}
	catch(t, tree, 3*suiteWithin, Bug{
		Breaks: *patch, Edits: editsOf(t, tree, *patch),
		Suite: Suite{
			Package: "./internal/test/simulation", Run: ".", Deterministic: true, Words: violation,
			Args: []string{"-simulation.failfast", "-simulation.runs", "40", "-simulation.seed", "1"},
		},
	})
}

// editsOf applies a patch to copies of the files that it names.
func editsOf(t *testing.T, tree overlay.Tree, patch string) (edits []overlay.Replacement) {
	copies := t.TempDir()
	apply := func(args ...string) string {
		cmd := exec.Command("git", append([]string{"apply", patch}, args...)...)
		cmd.Dir = copies
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("git apply: %v\n%s", err, out)
		}
		return string(out)
	}
	for line := range strings.Lines(apply("--numstat")) {
		file := strings.Fields(line)[2]
		old, err := os.ReadFile(filepath.Join(tree.Project, file))
		if err == nil {
			copied := filepath.Join(copies, file)
			err = errors.Join(os.MkdirAll(filepath.Dir(copied), 0o755), os.WriteFile(copied, old, 0o644))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		edits = append(edits, overlay.Replacement{File: file, Old: string(old)})
	}
	apply()
	for i := range edits {
		changed, err := os.ReadFile(filepath.Join(copies, edits[i].File))
		if err != nil {
			t.Fatal(err)
		}
		edits[i].New = string(changed)
	}
	return edits
}
