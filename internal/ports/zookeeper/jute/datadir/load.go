package datadir

import (
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/znode"
)

// versionDir is the subdirectory of dataDir and dataLogDir in which ZooKeeper stores its files.
const versionDir = "version-2"

// Load reads the newest intact snapshot in data and replays the subsequent transactions from logs.
// data and logs are ZooKeeper's dataDir and dataLogDir, or their version-2 subdirectories. If no
// dataLogDir is configured, pass dataDir for both.
//
// Errors name the file. Load fails if transactions are missing between two files of one epoch;
// [Tree.Verify] looks for other signs of missing data.
func Load(data, logs fs.FS) (*Tree, error) {
	b, behind, err := loadSnapshot(data, logs)
	if err != nil {
		return nil, err
	}
	return b.finish(behind)
}

// loadSnapshot reads the newest intact snapshot into a builder, and returns it with the logs that
// remain to be applied.
func loadSnapshot(data, logs fs.FS) (*builder, []file, error) {
	snapshots, err := filesOf(data, "snapshot.")
	if err != nil {
		return nil, nil, err
	}
	all, err := filesOf(logs, "log.")
	if err != nil {
		return nil, nil, err
	}
	if len(snapshots) == 0 {
		return loadWithoutSnapshot(all)
	}
	var damaged error
	for i, s := range slices.Backward(snapshots) {
		var b *builder
		err := s.read(func(in io.Reader) (err error) {
			b, err = readSnapshot(in)
			return err
		})
		if err != nil { // partly written or corrupt; fall back to an older snapshot
			damaged = cmp.Or(damaged, err)
			continue
		}
		b.zxid, b.snapshot = s.zxid, s.zxid
		if i > 0 {
			b.previous = snapshots[i-1].zxid
		}
		if newest := snapshots[len(snapshots)-1].zxid; counter(newest) > 0 {
			b.expected = max(b.expected, newest)
		}
		behind := logsBehind(all, s.zxid)
		if i < len(snapshots)-1 && (len(behind) == 0 || behind[0].zxid > s.zxid+1) {
			return nil, nil, fmt.Errorf("%w; and the log does not begin at the snapshot before it, %s", damaged, s.name)
		}
		return b, behind, nil
	}
	return nil, nil, damaged
}

// loadWithoutSnapshot returns an empty tree if logs start at the first transaction. This is needed
// because ZooKeeper before 3.5 wrote no initial snapshot.
func loadWithoutSnapshot(logs []file) (*builder, []file, error) {
	if len(logs) == 0 {
		return nil, nil, errors.New("no snapshot.* here: is this the dataDir of a ZooKeeper server?")
	}
	if first := logs[0]; epoch(first.zxid) > 1 || counter(first.zxid) != 1 {
		return nil, nil, fmt.Errorf("no snapshot.* here, and %s does not start at the first transaction", first.name)
	}
	b := newBuilder()
	b.add(&Node{Path: "/", Data: []byte{}, ACL: everybody}, nil)
	return b, logs, nil
}

// finish applies the logs and returns the tree.
func (b *builder) finish(logs []file) (*Tree, error) {
	for _, l := range logs {
		if l.zxid > b.zxid+1 && epoch(l.zxid) == epoch(b.zxid) {
			return nil, fmt.Errorf("the transactions from %v to %v are missing: is there another log before %s?", b.zxid+1, l.zxid-1, l.name)
		}
		b.lastLog, b.padded = l, false
		if err := l.read(b.applyLog); err != nil {
			return nil, err
		}
	}
	t := b.tree()
	for _, n := range t.nodes {
		if number, ok := b.unlisted[n]; ok {
			return nil, fmt.Errorf("the access control list of %s, number %d, is neither in the snapshot nor in the log", n.Path, number)
		}
	}
	return t, nil
}

// epoch returns the leader epoch of z. The counter restarts in each epoch.
func epoch(z znode.Zxid) uint64 { return uint64(z >> 32) }

// counter is the position of z in its epoch. Transactions start at 1.
func counter(z znode.Zxid) uint32 { return uint32(z) }

// file is a snapshot or a log.
type file struct {
	in   fs.FS
	name string
	zxid znode.Zxid
}

// filesOf returns the files in dir that are named prefix followed by a zxid, in zxid order.
func filesOf(dir fs.FS, prefix string) ([]file, error) {
	if info, err := fs.Stat(dir, versionDir); err == nil && info.IsDir() {
		if dir, err = fs.Sub(dir, versionDir); err != nil {
			return nil, err
		}
	}
	entries, err := fs.ReadDir(dir, ".")
	if err != nil {
		return nil, err
	}
	var files []file
	for _, e := range entries {
		digits, ok := strings.CutPrefix(e.Name(), prefix)
		digits = strings.TrimSuffix(strings.TrimSuffix(digits, ".gz"), ".snappy")
		if zxid, err := strconv.ParseUint(digits, 16, 64); ok && err == nil {
			files = append(files, file{in: dir, name: e.Name(), zxid: znode.Zxid(zxid)})
		}
	}
	slices.SortFunc(files, func(a, b file) int { return cmp.Compare(a.zxid, b.zxid) })
	return files, nil
}

// logsBehind returns the logs that may contain transactions after zxid: the last one that starts at
// or before it, and all later ones.
func logsBehind(logs []file, zxid znode.Zxid) []file {
	first := 0
	for i, l := range logs {
		if l.zxid <= zxid {
			first = i
		}
	}
	return logs[first:]
}

// read opens the file, decompressing it if necessary, and passes it to the given function. It adds
// the file name to any error.
func (f *file) read(with func(io.Reader) error) error {
	err := f.open(with)
	if err != nil {
		return fmt.Errorf("%s: %w", f.name, err)
	}
	return nil
}

func (f *file) open(with func(io.Reader) error) error {
	opened, err := f.in.Open(f.name)
	if err != nil {
		return err
	}
	defer opened.Close()
	var in io.Reader = opened
	switch {
	case strings.HasSuffix(f.name, ".gz"):
		in, err = gzip.NewReader(opened)
	case strings.HasSuffix(f.name, ".snappy"):
		in, err = newSnappyReader(opened)
	}
	if err != nil {
		return err
	}
	return with(in)
}
