package simdisk

import (
	"bytes"
	"io"
	"os"
)

// file implements [disk.File].
type file struct {
	*os.File
	disk  *Disk
	inode *inode // nil if the file is not on the disk
}

func (f *file) record(c change) { f.inode.pending = append(f.inode.pending, c) }

// zeros saves copying the zero fill of log files.
var zeros [4096]byte

func (f *file) WriteAt(p []byte, at int64) (int, error) {
	if f.disk.hooks.Write != nil {
		f.disk.hooks.Write(f.Name())
	}
	c := change{at: at, data: zeros[:min(len(p), len(zeros))]}
	if c.fills = bytes.Equal(p, c.data); !c.fills {
		c.data = bytes.Clone(p)
	}
	f.record(c)
	return f.File.WriteAt(p, at)
}

func (f *file) Write(p []byte) (int, error) {
	end, err := f.Seek(int64(len(p)), io.SeekCurrent)
	if err != nil {
		return 0, err
	}
	return f.WriteAt(p, end-int64(len(p)))
}

func (f *file) Truncate(size int64) error {
	f.record(change{at: size})
	return f.File.Truncate(size)
}

// Sync makes the changes that precede the call durable.
func (f *file) Sync() error {
	n := f.inode
	if n == nil {
		return nil
	}
	count := n.retired + len(n.pending)
	if count == n.retired {
		return nil
	}
	err := f.disk.hooks.Sync(f.Name())
	if !n.isDirectory() {
		n.retire(count, err == nil)
		f.disk.hooks.Durable(f.Name(), n.data)
	} else if err == nil {
		n.retire(count, true)
	}
	return err
}

func (f *file) SyncData() error     { return f.Sync() }
func (f *file) Reserve(int64) error { return nil }
