package simdisk

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lni/vfs"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// Hooks connect a disk to its simulation.
type Hooks struct {
	// Sync blocks for the duration of a sync, and returns its result.
	Sync func(path string) error
	// Write, if set, blocks for the duration of a write.
	Write func(path string)
	// Open blocks while a file is opened for reading.
	Open func(path string)
	// Durable receives a file's durable content after each change, without a tail of zeros. It must
	// not retain data.
	Durable func(path string, data []byte)
}

// Disk implements [disk.FileSystem] below one directory.
type Disk struct {
	disk.OSFS
	root  string
	hooks Hooks
	image *inode
}

// New returns a disk that is mounted at root, which it creates if needed. The files that are
// already there are durable.
func New(root string, hooks Hooks) *Disk {
	must(os.MkdirAll(root, 0o700))
	return &Disk{OSFS: disk.NewOSFS(), root: root, hooks: hooks, image: imageOf(root)}
}

// LosePower reverts the files to what a power failure leaves: none, all or some of the changes that
// are not synced. Files that were open must not be used again.
func (d *Disk) LosePower(rng *rand.Rand) {
	survivors := []func(int) int{
		func(int) int { return 0 },
		func(pending int) int { return pending },
		func(pending int) int { return rng.IntN(pending + 1) },
	}[rng.IntN(3)]
	must(os.RemoveAll(d.root))
	d.image.losePower(d.root, survivors, d.hooks.Durable)
}

// find returns nil if path is missing or not on this disk.
func (d *Disk) find(path string) *inode {
	below, inside := strings.CutPrefix(filepath.Clean(path), d.root)
	if !inside {
		return nil
	}
	n := d.image
	for name := range strings.SplitSeq(below, "/") {
		if name != "" && n != nil {
			n = n.names[name]
		}
	}
	return n
}

// edit changes the directory that contains path.
func (d *Disk) edit(path string, edit func(entries map[string]*inode, name string)) {
	dir := d.find(filepath.Dir(path))
	c := change{edit: func(entries map[string]*inode) { edit(entries, filepath.Base(path)) }}
	c.edit(dir.names)
	dir.pending = append(dir.pending, c)
}

func (d *Disk) link(path string, n *inode) {
	d.edit(path, func(entries map[string]*inode, name string) { entries[name] = n })
}

func (d *Disk) unlink(path string) {
	n := d.find(path)
	if n == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(n.names)) {
		d.unlink(filepath.Join(path, name))
	}
	d.edit(path, func(entries map[string]*inode, name string) { delete(entries, name) })
}

// OpenFile implements [disk.FileSystem].
func (d *Disk) OpenFile(name string, flag int, mode fs.FileMode) (disk.File, error) {
	cached, err := os.OpenFile(name, flag, mode)
	if err != nil {
		return nil, err
	}
	n := d.find(name)
	if n == nil && flag&os.O_CREATE != 0 {
		n = new(inode)
		d.link(name, n)
	} else if flag&os.O_TRUNC != 0 {
		n.pending = append(n.pending, change{})
	}
	return &file{File: cached, disk: d, inode: n}, nil
}

// Create implements vfs.FS.
func (d *Disk) Create(name string) (vfs.File, error) {
	return d.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
}

// OpenForAppend implements vfs.FS.
func (d *Disk) OpenForAppend(name string) (vfs.File, error) {
	f, err := d.OpenFile(name, os.O_RDWR, 0)
	if err == nil {
		_, err = f.Seek(0, io.SeekEnd)
	}
	return f, err
}

// Open implements vfs.FS.
func (d *Disk) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	d.hooks.Open(name)
	return d.OpenDir(name)
}

// OpenDir implements vfs.FS.
func (d *Disk) OpenDir(name string) (vfs.File, error) { return d.OpenFile(name, os.O_RDONLY, 0) }

// Lock implements vfs.FS. It takes no lock, which would outlive a simulated process.
func (d *Disk) Lock(name string) (io.Closer, error) {
	return d.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
}

// List implements vfs.FS, in an order that does not depend on the real file system.
func (d *Disk) List(dir string) ([]string, error) {
	names, err := d.OSFS.List(dir)
	slices.Sort(names)
	return names, err
}

// MkdirAll implements vfs.FS.
func (d *Disk) MkdirAll(name string, mode fs.FileMode) error {
	if _, err := os.Stat(name); err == nil {
		return nil
	}
	if err := d.MkdirAll(filepath.Dir(name), mode); err != nil {
		return err
	}
	d.link(name, newDirectory())
	return os.Mkdir(name, mode)
}

// Remove implements vfs.FS.
func (d *Disk) Remove(name string) error {
	err := os.Remove(name)
	if err == nil {
		d.unlink(name)
	}
	return err
}

// RemoveAll implements vfs.FS.
func (d *Disk) RemoveAll(name string) error {
	d.unlink(name)
	return os.RemoveAll(name)
}

// Rename implements vfs.FS, within one directory.
func (d *Disk) Rename(from, to string) error {
	if filepath.Dir(from) != filepath.Dir(to) {
		return errors.ErrUnsupported
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	n := d.find(from)
	d.edit(to, func(entries map[string]*inode, name string) {
		delete(entries, filepath.Base(from))
		entries[name] = n
	})
	return nil
}

// Link implements vfs.FS. It is not modelled.
func (d *Disk) Link(_, _ string) error { return errors.ErrUnsupported }

// ReuseForWrite implements vfs.FS. It is not modelled.
func (d *Disk) ReuseForWrite(_, _ string) (vfs.File, error) { return nil, errors.ErrUnsupported }
