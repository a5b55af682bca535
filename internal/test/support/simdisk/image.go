package simdisk

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// sectorBytes is the unit that a disk writes atomically.
const sectorBytes = 512

// An inode is a file or a directory.
type inode struct {
	data         []byte            // durable content of a file, without a tail of zeros
	size         int64             // durable length of a file
	names, saved map[string]*inode // current and durable entries of a directory; nil for a file
	pending      []change
	retired      int // changes that have left pending
}

// A change is a write, a truncation (no data), or an edit of a directory.
type change struct {
	at    int64
	data  []byte
	fills bool // data is the zero fill of a log file
	edit  func(entries map[string]*inode)
}

func newDirectory() *inode { return &inode{names: map[string]*inode{}, saved: map[string]*inode{}} }

// imageOf returns the real file or directory at path, all of it durable.
func imageOf(path string) *inode {
	entries, err := os.ReadDir(path)
	if errors.Is(err, syscall.ENOTDIR) {
		data, err := os.ReadFile(path)
		must(err)
		return &inode{data: data, size: int64(len(data))}
	}
	must(err)
	n := newDirectory()
	for _, e := range entries {
		n.names[e.Name()] = imageOf(filepath.Join(path, e.Name()))
	}
	n.saved = maps.Clone(n.names)
	return n
}

func (n *inode) isDirectory() bool { return n.names != nil }

// retire removes the first count changes ever made from pending, and makes them durable if keep is
// set.
func (n *inode) retire(count int, keep bool) {
	for ; n.retired < count; n.retired, n.pending = n.retired+1, n.pending[1:] {
		switch c := n.pending[0]; {
		case !keep:
		case n.isDirectory():
			c.edit(n.saved)
		default:
			n.write(c, func(int64) bool { return true })
		}
	}
}

// write applies c to the sectors that it reaches. Sector -1 stands for the file's length.
func (n *inode) write(c change, reaches func(sector int64) bool) {
	if c.data == nil && reaches(-1) {
		n.size, n.data = c.at, n.data[:min(c.at, int64(len(n.data)))]
	}
	for from, end := c.at, c.at+int64(len(c.data)); from < end; {
		to := min((from/sectorBytes+1)*sectorBytes, end)
		if reaches(from / sectorBytes) {
			n.store(from, c.data[from-c.at:to-c.at], c.fills)
		}
		from = to
	}
}

// store overwrites or extends the durable content. Runs never free memory, so it avoids garbage.
func (n *inode) store(at int64, p []byte, fills bool) {
	end := int(at) + len(p)
	if n.size = max(n.size, int64(end)); fills && int(at) >= len(n.data) {
		return
	}
	if end > cap(n.data) {
		n.data = slices.Grow(n.data, 2*end)
	}
	n.data = append(n.data, make([]byte, max(0, end-len(n.data)))...)
	copy(n.data[at:], p)
}

// losePower decides the fate of all pending changes at and below n, and writes the result to path.
// survivors returns how many of a number of pending changes reach the disk.
func (n *inode) losePower(path string, survivors func(pending int) int, restored func(path string, data []byte)) {
	if !n.isDirectory() {
		reached := map[int64]int{}
		for i, c := range n.pending {
			n.write(c, func(sector int64) bool {
				if _, drawn := reached[sector]; !drawn {
					reached[sector] = survivors(len(n.pending))
				}
				return i < reached[sector]
			})
		}
		n.pending = nil
		must(os.WriteFile(path, n.data, 0o600))
		must(os.Truncate(path, n.size))
		restored(path, n.data)
		return
	}
	n.retire(n.retired+survivors(len(n.pending)), true)
	n.names, n.pending = maps.Clone(n.saved), nil
	must(os.Mkdir(path, 0o700))
	for _, name := range slices.Sorted(maps.Keys(n.names)) {
		n.names[name].losePower(filepath.Join(path, name), survivors, restored)
	}
}

// must panics on an error of the real disk, which is not part of the simulation.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
