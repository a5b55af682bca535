package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/znode"
)

// ErrReconfigured is returned by a [Follower] whose server changed its ensemble.
var ErrReconfigured = errors.New("the ZooKeeper ensemble was reconfigured")

// Follower tracks the files of a running server. It includes uncommitted transactions, so it must
// be discarded after an election, which can truncate the log, and after any error.
type Follower struct {
	b    *builder
	logs fs.FS
}

// Follow is like [Load] for a running server. It can fail transiently, for example if the newest
// snapshot is ahead of the log.
func Follow(data, logs fs.FS) (*Follower, error) {
	b, _, err := loadSnapshot(data, logs)
	if err != nil {
		return nil, err
	}
	f := &Follower{b, logs}
	if err := f.read(false); err != nil {
		return nil, err
	}
	if b.zxid < b.expected {
		return nil, fmt.Errorf("a snapshot contains transaction %v, but the log ends at %v", b.expected, b.zxid)
	}
	if _, err := b.finish(nil); err != nil {
		return nil, err
	}
	b.changedPaths, b.changedSessions, b.reconfigured = map[string]struct{}{}, map[uint64]struct{}{}, false
	return f, nil
}

// Poll applies the transactions logged since the last call. It returns the paths and sessions that
// they changed, in ascending order. While the server runs, a malformed record at the end of the log
// is assumed to be partly written. Once it has stopped, only zeros may follow such a record.
func (f *Follower) Poll(stopped bool) (paths []string, sessions []uint64, err error) {
	b := f.b
	if err := f.read(stopped); err != nil {
		return nil, nil, err
	}
	if b.reconfigured {
		return nil, nil, ErrReconfigured
	}
	paths, sessions = slices.Sorted(maps.Keys(b.changedPaths)), slices.Sorted(maps.Keys(b.changedSessions))
	b.changedPaths, b.changedSessions = map[string]struct{}{}, map[uint64]struct{}{}
	return paths, sessions, nil
}

// read applies the transactions logged since the last call. It lists the log files before reading
// any, so every file but the last in the list is known to be complete.
func (f *Follower) read(stopped bool) error {
	b := f.b
	logs, err := filesOf(f.logs, "log.")
	if err != nil {
		return err
	}
	if b.lastLog.name == "" {
		logs = logsBehind(logs, b.zxid)
	} else {
		logs = logsBehind(logs, b.lastLog.zxid)
		if len(logs) == 0 || logs[0].name != b.lastLog.name {
			return fmt.Errorf("%s was removed while it was being read", b.lastLog.name)
		}
	}
	for i, l := range logs {
		if l.name != b.lastLog.name {
			b.lastLog, b.offset = l, 0
		}
		growing := !stopped && i == len(logs)-1
		if err := l.read(func(in io.Reader) error { return b.resumeLog(in, growing) }); err != nil {
			return err
		}
	}
	return b.problem
}

// seek positions a log at offset.
func seek(in io.Reader, offset int64) error {
	seeker, ok := in.(io.Seeker)
	if !ok {
		return errors.New("a compressed log cannot be followed")
	}
	if size, err := seeker.Seek(0, io.SeekEnd); err != nil || size < offset {
		return errors.Join(errors.New("the log was truncated"), err)
	}
	_, err := seeker.Seek(offset, io.SeekStart)
	return err
}

// Zxid returns the zxid of the last transaction.
func (f *Follower) Zxid() znode.Zxid { return f.b.zxid }

// Node returns the node at path, or nil. A later call to Poll may modify the node.
func (f *Follower) Node(path string) *Node { return f.b.nodes[path] }

// Nodes returns the union of [Tree.Nodes] and [Tree.Reserved], in no particular order.
func (f *Follower) Nodes() iter.Seq[*Node] { return maps.Values(f.b.nodes) }

// Sessions returns the timeouts of the open sessions, in milliseconds. The caller must not modify
// the map; Poll updates it.
func (f *Follower) Sessions() map[uint64]int32 { return f.b.sessions }

// Quotas is like [Tree.Quotas].
func (f *Follower) Quotas() map[string][]byte { return f.b.quotas() }

// NodeCount returns the node count that ZooKeeper's srvr command would report. That includes
// ZooKeeper's own nodes, and counts the root twice.
func (f *Follower) NodeCount() int {
	n := len(f.b.nodes) + len(f.b.own) + 1
	if f.b.nodes[systemPath] == nil {
		n++
	}
	return n
}

// VerifyDigest compares the nodes with the digest in the last transaction, if it has one.
func (f *Follower) VerifyDigest() error {
	_, err := f.b.verifyDigest(f.Nodes(), f.b.zxid)
	return err
}

// touch records a changed path for a Follower.
func (b *builder) touch(path string) {
	if b.changedPaths != nil {
		b.changedPaths[path] = struct{}{}
	}
}

// setSession opens a session or, if timeoutMS is 0, closes it.
func (b *builder) setSession(id uint64, timeoutMS int32) {
	b.sessions[id] = timeoutMS
	if timeoutMS == 0 {
		delete(b.sessions, id)
	}
	if b.changedSessions != nil {
		b.changedSessions[id] = struct{}{}
	}
}
