package takeover

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
)

// staging replaces a member's files with a snapshot. Each step is a rename, so the names on disk
// show where to resume:
//
//  1. dataDir/version-2.staged-ID receives the snapshot.
//  2. version-2 becomes version-2.before-ID, in dataLogDir and then in dataDir.
//  3. The staged directory becomes version-2.
type staging struct {
	local     *zoocfg.Server
	migration uint64
}

func (s staging) dir() string {
	return filepath.Join(s.local.DataDir, fmt.Sprintf("%s.staged-%x", versionDir, s.migration))
}

func (s staging) aside(parent string) string {
	return filepath.Join(parent, fmt.Sprintf("%s.before-%x", versionDir, s.migration))
}

// lockDataDir excludes other hand-back commands until the result is closed.
func lockDataDir(local *zoocfg.Server) (io.Closer, error) {
	dir, err := os.Open(local.DataDir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		dir.Close()
		return nil, fmt.Errorf("cannot lock %s: %w; is another hand-back running?", local.DataDir, err)
	}
	return dir, nil
}

// check detects in advance the conditions that would make install fail, because by the time install
// runs, the hand-back can no longer be aborted.
func (s staging) check(bytes int64) error {
	for _, parent := range []string{s.local.DataDir, s.local.LogDir} {
		var outer, inner syscall.Stat_t
		dir := filepath.Join(parent, versionDir)
		if err := errors.Join(checkWritable(parent), syscall.Stat(parent, &outer), syscall.Lstat(dir, &inner)); err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
		if inner.Dev != outer.Dev || inner.Mode&syscall.S_IFMT != syscall.S_IFDIR {
			return fmt.Errorf("%s is a mount point or a link, and cannot be renamed; make it a plain directory", dir)
		}
	}
	free, err := consensus.FreeDisk(s.local.DataDir)
	if err == nil && free < uint64(2*bytes) {
		// Space for two snapshots is needed, because ZooKeeper writes another soon after it starts.
		err = fmt.Errorf("%s has %d MiB free, and needs %d", s.local.DataDir, free>>20, 2*bytes>>20)
	}
	return errors.Join(err, checkMyIDWritable(s.local.DataDir))
}

// checkNotBegun fails if an earlier hand-back left directories that install would mistake for its
// own progress. Their names can match, because a cluster restored from a backup keeps its migration
// ID.
func (s staging) checkNotBegun() error {
	for _, dir := range []string{s.aside(s.local.DataDir), s.aside(s.local.LogDir)} {
		if found, err := exists(dir); found || err != nil {
			return cmp.Or(err, fmt.Errorf("%s is left from an earlier hand-back; rename it", dir))
		}
	}
	return nil
}

// write stages a snapshot of st, replacing any left by an aborted hand-back.
func (s staging) write(st *state.State) error {
	if err := os.RemoveAll(s.dir()); err != nil {
		return err
	}
	if err := makeDirLike(s.dir(), filepath.Join(s.local.DataDir, versionDir)); err != nil {
		return err
	}
	// Name the snapshot after the first zxid of the next epoch, so that ZooKeeper continues above
	// every zxid that a client has seen.
	name := fmt.Sprintf("snapshot.%x", (uint64(st.Zxid())>>32+1)<<32)
	return replaceFile(filepath.Join(s.dir(), name), 0o660, func(w io.Writer) error { return writeSnapshot(w, st) })
}

func makeDirLike(path, model string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(inherit(dir, model, os.ModePerm|os.ModeSetgid), dir.Close(), syncDir(filepath.Dir(path)))
}

// install makes the staged snapshot the member's only data, unless it has already done so.
func (s staging) install() error {
	live := filepath.Join(s.local.DataDir, versionDir)
	if !hasSnapshot(s.dir()) {
		if moved, err := exists(s.aside(s.local.DataDir)); err != nil || moved && hasSnapshot(live) {
			return err
		}
		return fmt.Errorf("%s contains no snapshot; copy that of another member there", s.dir())
	}
	for _, parent := range []string{s.local.LogDir, s.local.DataDir} {
		moved, err := exists(s.aside(parent))
		if err == nil && !moved {
			err = rename(filepath.Join(parent, versionDir), s.aside(parent))
		}
		if err == nil && !sameDir(parent, s.local.DataDir) {
			err = makeDirLike(filepath.Join(parent, versionDir), s.aside(parent))
		}
		if err != nil {
			return err
		}
	}
	return rename(s.dir(), live)
}
