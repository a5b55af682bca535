package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// reserve allocates disk space for the first n bytes of file without changing its size.
func reserve(file *os.File, n int64) error {
	return control(file, "fallocate", func(fd int) error { return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, 0, n) })
}

// needsSpare reports whether dir is on btrfs, where disk space for the log must be kept in a
// separate file; see [spareName].
func needsSpare(dir string) bool { return fileSystemOf(dir) == unix.BTRFS_SUPER_MAGIC }

// reservesInVain reports whether dir is on ZFS or bcachefs. They are copy-on-write, so neither
// reserved space nor zeros help when the disk is full.
func reservesInVain(dir string) bool {
	const zfs, bcachefs = 0x2fc12fc1, 0xca451a4e
	kind := fileSystemOf(dir)
	return kind == zfs || kind == bcachefs
}

// fileSystemOf returns the magic number of the file system of dir, 0 if it is not known.
func fileSystemOf(dir string) uint32 {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return 0
	}
	return uint32(st.Type)
}

// blockBytesOf returns the size in bytes of the blocks that st counts. It prefers Frsize, because
// Bsize may be the preferred I/O size instead.
func blockBytesOf(st *unix.Statfs_t) uint64 {
	if st.Frsize > 0 {
		return uint64(st.Frsize)
	}
	return uint64(st.Bsize)
}

// syncData syncs file's content and the metadata needed to read it back.
func syncData(file *os.File) error {
	return control(file, "fdatasync", unix.Fdatasync)
}

// control runs call on file's descriptor, retrying on EINTR. file stays open meanwhile.
func control(file *os.File, op string, call func(fd int) error) error {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		for failed = unix.EINTR; errors.Is(failed, unix.EINTR); {
			failed = call(int(fd))
		}
	})
	if err == nil && failed != nil {
		err = &os.PathError{Op: op, Path: file.Name(), Err: failed}
	}
	return err
}
