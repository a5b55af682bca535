package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// Names in the data directory.
const (
	lockName      = "lock"           // held while a process runs on the directory
	identityName  = "identity.json"  // cluster and replica identity
	bootName      = "boot"           // latest boot number
	bootCopyName  = "boot.copy"      // copy of the boot number, written second
	startsName    = "starts.json"    // recent boot numbers
	pastsName     = "pasts.json"     // the peers' boot numbers and promises; see peerHistory
	startingName  = "starting"       // exists until the first start is complete
	foundingName  = "founding"       // exists while Survivor.Found replaces the log
	addressesName = "addresses.json" // addresses of moved servers
	zookeeperName = "version-2"      // ZooKeeper's data directory, which Open refuses
)

// DataFiles returns the names of a replica's files in its data directory. If they are moved in this
// order, an interrupted move leaves a directory that [Open] refuses.
func DataFiles() []string {
	return []string{identityName, startingName, bootName, bootCopyName, startsName, pastsName, foundingName, addressesName, "raft", lockName}
}

// dataDir is a locked data directory.
//
//	first start: starting ─ raft/ ─ peers queried ─ identity.json ─ replica runs ─ starting removed
//
// The "starting" file is removed as soon as the replica runs. A missing log is accepted only while
// that file exists; afterwards it means that votes or acknowledged entries were lost.
type dataDir struct {
	path       string
	fileSystem disk.FileSystem
	lock       *os.File
	release    string
	starts     starts // recent boot numbers; set by nextBoot

	// gap returns how many boot numbers to skip before the next one. It is random, so that two
	// copies of a directory choose different numbers; see [peerquery.Starts]. Tests replace it.
	gap func() uint64

	marking  sync.Mutex
	identity *identity     // the stored identity, or nil; guarded by marking
	level    atomic.Uint64 // stored feature level; written under marking
}

// openDataDir creates the directory if needed and locks it.
func openDataDir(path string, files disk.FileSystem) (*dataDir, error) {
	unwritable := func(err error) error {
		return &Refusal{Reason: ReasonNotWritable, Detail: fmt.Sprintf("data directory %s cannot be used; make it writable by this user, or choose another one", path), Err: err}
	}
	if err := disk.MakeDirectory(path, files); err != nil {
		return nil, unwritable(err)
	}
	makePrivate(path)
	lock, err := os.OpenFile(filepath.Join(path, lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, unwritable(err)
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		lock.Close()
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, unwritable(err)
		}
		return nil, locked(path)
	}
	d := &dataDir{path: path, fileSystem: files, lock: lock, gap: func() uint64 { return rand.Uint64N(startGapMax) }}
	d.level.Store(1)
	return d, nil
}

func locked(path string) error {
	return &Refusal{Reason: ReasonLocked, Detail: fmt.Sprintf("another coxswain is running on data directory %s: "+
		"stop it first, or give this one a directory of its own", path)}
}

// CheckUnused returns a [*Refusal] if another process is using a data directory. Unlike [Open], it
// checks nothing else and does not keep the lock.
func CheckUnused(path string) error {
	lock, err := os.Open(filepath.Join(path, lockName))
	if err != nil {
		return nil
	}
	defer unlock(lock)
	if errors.Is(syscall.Flock(int(lock.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		return locked(path)
	}
	return nil
}

// makePrivate sets mode 0700 on path if the directory is empty. A non-empty directory is left
// alone, because it may be the root of a volume (with lost+found) or a mistyped path such as /tmp.
// The chmod can also fail, as on a Kubernetes volume that another user owns. The contents are
// therefore protected individually: files have mode 0600, and raft/ has 0700.
func makePrivate(path string) {
	if entries, err := os.ReadDir(path); err == nil && len(entries) == 0 {
		os.Chmod(path, 0o700) // fails if another user owns it
	}
}

// close releases the lock.
func (d *dataDir) close() error { return unlock(d.lock) }

// unlock releases and closes a lock file. Closing is not enough, because a child process that
// another goroutine has forked shares the lock until it calls exec.
func unlock(lock *os.File) error {
	_ = syscall.Flock(int(lock.Fd()), syscall.LOCK_UN) // fails only if lock is closed, as Close reports
	return lock.Close()
}

func (d *dataDir) file(name string) string { return filepath.Join(d.path, name) }

// raft is Dragonboat's directory.
func (d *dataDir) raft() string { return d.file("raft") }

func (d *dataDir) has(name string) (bool, error) {
	_, err := os.Lstat(d.file(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// beginFirstStart writes the marker file of a first start, and deletes any Raft files left by an
// interrupted attempt. Deleting them is safe because a replica without an identity file has never
// run.
func (d *dataDir) beginFirstStart() error {
	if err := d.write(startingName, []byte("a first start is under way; this replica has not run yet\n")); err != nil {
		return err
	}
	if err := d.fileSystem.RemoveAll(d.raft()); err != nil {
		return err
	}
	if err := d.fileSystem.MkdirAll(d.raft(), 0o700); err != nil {
		return err
	}
	return d.sync()
}

// endFirstStart removes the marker file of a first start. From then on, a missing log means that
// data was lost.
func (d *dataDir) endFirstStart() error {
	if err := d.fileSystem.Remove(d.file(startingName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.sync()
}

func (d *dataDir) identityLost(name string, err error) error {
	return &Refusal{Reason: ReasonIdentity, Detail: fmt.Sprintf("%s is missing or damaged, but the data directory has been used. If it belongs to another program, "+
		"choose another one. If not: %s", d.file(name), d.damageRemedy()), Err: err}
}

// write replaces a file atomically and durably.
func (d *dataDir) write(name string, content []byte) error {
	if err := disk.ReplaceFile(d.file(name), content, d.fileSystem); err != nil {
		return &Refusal{Reason: ReasonNotWritable, Detail: fmt.Sprintf("cannot write %s: check the disk and the permissions", d.file(name)), Err: err}
	}
	return nil
}

// sync makes the directory's entries durable.
func (d *dataDir) sync() error { return disk.SyncDirectory(d.path, d.fileSystem) }
