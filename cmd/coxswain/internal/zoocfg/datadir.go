package zoocfg

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
)

// installation returns the directory that uninstalling ZooKeeper may delete along with dir: its
// outermost ancestor that is named after ZooKeeper, or dir itself.
func installation(dir string) string {
	dir, _ = filepath.Abs(dir) // fails only without a working directory
	for above := dir; above != filepath.Dir(above); above = filepath.Dir(above) {
		if namedAfterZooKeeper(above) {
			dir = above
		}
	}
	return dir
}

func namedAfterZooKeeper(dir string) bool {
	return strings.HasPrefix(strings.TrimPrefix(filepath.Base(dir), "apache-"), "zookeeper")
}

// outside returns a data directory for coxswain that lies next to ZooKeeper's installation rather
// than inside it, such as /var/lib/coxswain-zookeeper-data for /var/lib/zookeeper/data.
func outside(dataDir string) string {
	parent := filepath.Dir(installation(dataDir))
	dataDir, _ = filepath.Abs(dataDir)
	name := strings.Trim(strings.TrimPrefix(dataDir, parent), "/")
	return filepath.Join(parent, "coxswain-"+strings.ReplaceAll(name, "/", "-"))
}

// absent reports whether path is known not to exist. It returns false for any other error.
func absent(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// DefaultDataDir returns where a server keeps its data without --data-dir, given ZooKeeper's
// dataDir. An existing dataDir/coxswain stays in use. A new one lies outside ZooKeeper's
// installation, so that it survives uninstalling ZooKeeper.
func DefaultDataDir(dataDir string) string {
	inside := filepath.Join(dataDir, "coxswain")
	if absent(inside) {
		return outside(dataDir)
	}
	return inside
}

// checkNewDataDir rejects a default data directory that cannot be created, or that is not on the
// same file system as ZooKeeper's dataDir. If dataDir is a container's volume, a directory next to
// it would be lost with the container.
func (t *translator) checkNewDataDir(dataDir string) {
	var zooKeeper, parent syscall.Stat_t
	dir := t.Settings["data-dir"]
	if dir == "" || !absent(dir) || syscall.Stat(preflight.Existing(dataDir), &zooKeeper) != nil {
		return
	}
	above := preflight.Existing(dir)
	if syscall.Stat(above, &parent) != nil || parent.Dev != zooKeeper.Dev || unix.Access(above, unix.W_OK) != nil {
		t.fail("dataDir", "%s is on another file system or not writable; set --data-dir to a persistent directory outside ZooKeeper's", above)
	}
}

// Owns reports whether uninstalling ZooKeeper, or removing its data, may delete path.
func (s *Server) Owns(path string) bool {
	dirs := []string{s.DataDir, s.LogDir}
	// The configuration directory counts only if it is ZooKeeper's own, unlike /etc.
	if config := installation(filepath.Dir(s.file)); namedAfterZooKeeper(config) {
		dirs = append(dirs, config)
	}
	for _, dir := range dirs {
		owned, err := os.Stat(installation(dir))
		for _, above := range []string{path, resolved(path)} {
			for above, _ = filepath.Abs(above); err == nil && above != filepath.Dir(above); above = filepath.Dir(above) {
				if info, err := os.Stat(above); err == nil && os.SameFile(info, owned) {
					return true
				}
			}
		}
	}
	return false
}

func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

func hasEntries(dir string) bool {
	entries, _ := os.ReadDir(dir)
	return len(entries) > 0
}
