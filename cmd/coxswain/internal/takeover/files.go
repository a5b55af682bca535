package takeover

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// versionDir holds ZooKeeper's files in dataDir and dataLogDir.
const versionDir = "version-2"

func sameDir(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func syncDir(path string) error { return disk.SyncDirectory(path, disk.NewOSFS()) }

func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncDir(filepath.Dir(to))
}

// inherit gives f the same owner as the file named model, and the same permissions restricted to
// mask. This lets ZooKeeper use files that root has written.
func inherit(f *os.File, model string, mask fs.FileMode) error {
	info, err := os.Stat(model)
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if err := f.Chown(int(owner.Uid), int(owner.Gid)); err != nil && int(owner.Uid) != os.Geteuid() {
		return fmt.Errorf("%w; run this as root or as the owner of %s", err, model)
	}
	return f.Chmod(info.Mode() & mask)
}

// replaceFile writes a file atomically and durably, with permissions within mask.
func replaceFile(path string, mask fs.FileMode, write func(io.Writer) error) error {
	model := path
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		model = filepath.Dir(path)
	}
	f, err := wholefile.Create(path)
	if err != nil {
		return err
	}
	defer f.Discard()
	if err := errors.Join(inherit(f.File, model, mask), write(f)); err != nil {
		return err
	}
	return f.Finish()
}

func writeMyID(dataDir string, id zoocfg.MyID) error {
	if id == (zoocfg.MyID{Absent: true}) {
		return errors.Join(os.Remove(zoocfg.MyIDFile(dataDir)), syncDir(dataDir))
	}
	return replaceFile(zoocfg.MyIDFile(dataDir), 0o666, func(w io.Writer) error {
		_, err := fmt.Fprintln(w, id)
		return err
	})
}

func checkWritable(dir string) error {
	if err := unix.Access(dir, unix.W_OK); err != nil {
		return fmt.Errorf("cannot write to %s: %w; run this as root", dir, err)
	}
	return nil
}

func checkMyIDWritable(dataDir string) error {
	// Follow a symbolic link, because Debian keeps myid in /etc.
	if target, err := filepath.EvalSymlinks(zoocfg.MyIDFile(dataDir)); err == nil {
		dataDir = filepath.Dir(target)
	}
	return checkWritable(dataDir)
}

// hasSnapshot reports whether dir is readable and contains a snapshot.
func hasSnapshot(dir string) bool {
	found, err := fs.Glob(os.DirFS(dir), "snapshot.*")
	return err == nil && len(found) > 0
}
