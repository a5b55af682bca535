package disk

import (
	"errors"
	"math"
	"syscall"

	"golang.org/x/sys/unix"
)

// Free returns the bytes available to an unprivileged process in dir, or [math.MaxInt64] if the
// file system reports no size, as ramfs and some network file systems do.
func Free(dir string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, err
	}
	return freeBytes(&st), nil
}

func freeBytes(st *unix.Statfs_t) uint64 {
	if st.Blocks == 0 {
		return math.MaxInt64
	}
	return uint64(st.Bavail) * blockBytesOf(st)
}

// LeavesSpace reports whether the log still has enough disk space after next more bytes of a
// snapshot are written. size is the snapshot's size after that write, and free is the free space
// before it.
func LeavesSpace(size, next, free uint64) bool {
	return free >= next && free-next >= min(size, snapshotSpareBytes)
}

// isFull reports whether err is caused by a full disk, a quota or a file size limit.
func isFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}
