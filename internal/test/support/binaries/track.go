package binaries

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

const module = "github.com/coxswain-io/coxswain"

// packageDir is where go test started this process. Tests may change directory later.
var packageDir, errPackageDir = os.Getwd()

var moduleRoot = sync.OnceValues(func() (string, error) {
	root, err := goList(packageDir, "-m", "-f", "{{.Dir}}", module)
	return strings.TrimSpace(root), errors.Join(errPackageDir, err)
})

// Track makes the cached test result depend on files or directory trees, given relative to the
// package's directory. They need not exist.
func Track(paths ...string) error {
	for _, path := range paths {
		err := filepath.WalkDir(filepath.Join(packageDir, path), func(file string, _ fs.DirEntry, err error) error {
			stat(file)
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return errPackageDir
}

// TrackInModule is like [Track] for paths relative to the module's root.
func TrackInModule(paths ...string) error {
	root, err := moduleRoot()
	if err == nil {
		root, err = filepath.Rel(packageDir, root)
	}
	for _, path := range paths {
		err = errors.Join(err, Track(filepath.Join(root, path)))
	}
	return err
}

// sourceFormat prints a package of this module as its directory and files, separated by tabs.
const sourceFormat = `{{if and .Module .Module.Main}}{{.Dir}}
{{- range .GoFiles}}	{{.}}{{end}}{{range .IgnoredGoFiles}}	{{.}}{{end}}{{range .CgoFiles}}	{{.}}{{end}}
{{- range .SFiles}}	{{.}}{{end}}{{range .EmbedFiles}}	{{.}}{{end}}{{end}}`

// TrackSources makes the cached test result depend on everything that commands are built from, and
// on the package's testdata directory.
func TrackSources(commands ...string) error {
	root, err := moduleRoot()
	if err != nil {
		return err
	}
	args := []string{"-deps", "-f", sourceFormat}
	for _, command := range commands {
		args = append(args, "./"+command)
	}
	packages, err := goList(root, args...)
	if err != nil {
		return err
	}
	stat(filepath.Join(root, "go.mod")) // pins all other modules
	stat(filepath.Join(root, "go.sum"))
	for line := range strings.Lines(packages) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		dir := fields[0]
		stat(dir) // a directory's modification time reveals a new file
		for _, name := range fields[1:] {
			for ; name != "."; name = filepath.Dir(name) { // embedded files may be in subdirectories
				stat(filepath.Join(dir, name))
			}
		}
	}
	return Track("testdata")
}

// stat enters an absolute path in the test's cache key. go test ignores paths that do not begin
// with the root of the test's module, so nested modules must reach the main one through "..".
func stat(path string) {
	if relative, err := filepath.Rel(packageDir, path); err == nil {
		path = packageDir + string(filepath.Separator) + relative
	}
	_, _ = os.Stat(path) // go test records a failure, too
}

func goList(dir string, args ...string) (string, error) {
	var stderr strings.Builder
	list := exec.Command("go", append([]string{"list"}, args...)...)
	list.Dir, list.Stderr = dir, &stderr
	out, err := list.Output()
	if err != nil {
		return "", fmt.Errorf("go list in %s: %w\n%s", dir, err, &stderr)
	}
	return string(out), nil
}
