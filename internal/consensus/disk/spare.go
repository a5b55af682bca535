package disk

import (
	"errors"
	"os"
	"path/filepath"
)

// spareName is the file that reserves disk space for the log on btrfs, where even writes to
// reserved or zero-filled ranges need new space.
const spareName = "spare"

// keepSpare grows the spare file in dir to the size of one segment, or half the free space if that
// is less.
func (fs *RaftFS) keepSpare(dir string) {
	free, err := fs.freeDisk(dir)
	if err != nil {
		return
	}
	path, space := filepath.Join(dir, spareName), int64(min(segmentBytes, free/2))
	if info, err := fs.FileSystem.Stat(path); space < spareStep || err == nil && info.Size()+spareStep > space {
		return
	}
	if err := fs.growSpare(path, space); err != nil && !isFull(err) {
		fs.warnUnreserved(dir)
	}
}

// growSpare grows the spare file to space bytes. It reserves spareStep bytes at a time, because
// btrfs can release only a whole reservation.
func (fs *RaftFS) growSpare(path string, space int64) error {
	file, err := fs.FileSystem.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	for kept := info.Size() + spareStep; kept <= space && err == nil; kept += spareStep {
		if err = file.Reserve(kept); err == nil {
			err = file.Truncate(kept) // the file size records how much is reserved
		}
	}
	if err == nil {
		fs.spending.Store(false)
	}
	return errors.Join(err, file.Close())
}

// releaseSpare frees spareStep bytes of the spare file after a write found the disk full, and
// reports whether the write can be retried. It frees only that much because other programs could
// take the space.
func (fs *RaftFS) releaseSpare(dir string) bool {
	file, err := fs.FileSystem.OpenFile(filepath.Join(dir, spareName), os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || info.Size() < spareStep || file.Truncate(info.Size()-spareStep) != nil {
		return false
	}
	if !fs.spending.Swap(true) {
		fs.log.Warn().Str("dir", dir).Int64("bytes", info.Size()).
			Msg("the disk is full: the log is using its reserve, and the server will stop when that runs out; free disk space")
	}
	return true
}
