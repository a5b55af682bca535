package binaries

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

const module = "github.com/coxswain-io/coxswain"

// Build builds commands, such as "cmd/cox", into the absolute directory dir. It also works from the
// nested modules, and always uses the dependencies of the main one.
func Build(dir string, commands ...string) error {
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		return fmt.Errorf("locating %s: %w", module, err)
	}
	for _, command := range commands {
		// Unlike go build, go run caches executables, so all test packages share one link step.
		build := exec.Command("go", "run", "-exec", `sh -c 'cp "$0" "$DESTINATION"'`, "./"+command)
		build.Dir = strings.TrimSpace(string(root))
		build.Env = append(os.Environ(), "DESTINATION="+dir)
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("building %s: %w\n%s", command, err, out)
		}
	}
	return nil
}
