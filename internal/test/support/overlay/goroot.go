package overlay

import (
	"fmt"
	"go/version"
	"os/exec"
	"runtime"
	"strings"
)

// isGo127 reports whether this program, and so the go command that runs it, is from Go 1.27.
func isGo127() bool {
	release, _, _ := strings.Cut(runtime.Version(), " ") // experiments may follow
	return version.Lang(release) == "go1.27"
}

// goRoot asks the Go command in PATH, which is the one that will read the overlay.
func goRoot() (string, error) {
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", fmt.Errorf("asking the go command for its tree: %w", err)
	}
	return strings.TrimSpace(string(out)), nil
}
