package datadir

import (
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/znode"
)

// ErrNoLogs is returned by [Tree.Verify] if there was a snapshot but no transaction log.
var ErrNoLogs = errors.New("no transaction log (log.*), so all writes since the snapshot are missing")

// inFlightMax is the most that the zxid in a snapshot's name can differ from the start of the new
// log that ZooKeeper opens for that snapshot. It is ZooKeeper's default globalOutstandingLimit.
const inFlightMax = 1000

// evidence holds the facts from which [Tree.Verify] decides whether transactions are missing.
type evidence struct {
	snapshot znode.Zxid // zxid in the loaded snapshot's file name
	previous znode.Zxid // zxid in the preceding snapshot's file name, if any
	expected znode.Zxid // the newest transaction that a snapshot refers to
	lastLog  file
	padded   bool        // lastLog ends with preallocated zeros
	last     transaction // the last transaction in the logs
	digest   *uint64     // tree digest after last, if the server recorded one
	system   *Node       // /zookeeper, which the digest covers; nil if the log may have changed it
	problem  error       // the first inconsistency found while reading
}

func (e *evidence) suspect(format string, args ...any) {
	if e.problem == nil {
		e.problem = fmt.Errorf(format, args...)
	}
}

// Verify returns an error if the files of t show that transactions are missing. It reports whether
// t also matches the tree digest that ZooKeeper 3.6 and later record with each transaction.
//
// Verify cannot always detect that the newest log file is missing. Without a digest, it also cannot
// detect a missing log at the end of an epoch.
func (t *Tree) Verify() (digestMatches bool, err error) {
	e := &t.evidence
	switch {
	case e.lastLog.name == "":
		return false, ErrNoLogs
	case e.problem != nil:
		return false, e.problem
	case !e.padded:
		return false, fmt.Errorf("%s is truncated: its preallocated end is missing", e.lastLog.name)
	case e.last.zxid < e.expected:
		return false, fmt.Errorf("a log is missing: a snapshot contains transaction %v, but %s ends at %v", e.expected, e.lastLog.name, e.last.zxid)
	}
	// lacksRoll is a heuristic that the operator may override. It is checked last, so that
	// overriding it cannot hide a definite error.
	if digestMatches, err = e.verifyDigest(t.Nodes(), t.Zxid); err == nil && e.lacksRoll(t.Zxid) {
		return false, fmt.Errorf("log.%x is probably missing: ZooKeeper starts a new log with each snapshot; all other checks passed", uint64(t.Zxid+1))
	}
	return digestMatches, err
}

// lacksRoll reports whether the log file that ZooKeeper starts with each snapshot appears to be
// missing: the logs end shortly after the snapshot's zxid, and none starts near it. The new log can
// start slightly before that zxid, because ZooKeeper names the snapshot in another thread. A log
// that starts closer to the previous snapshot belongs to that one.
func (e *evidence) lacksRoll(end znode.Zxid) bool {
	if counter(e.snapshot) == 0 || e.lastLog.zxid > e.snapshot || end <= e.snapshot || end-e.snapshot > inFlightMax {
		return false
	}
	return e.snapshot-e.lastLog.zxid > min(inFlightMax, (e.snapshot-e.previous)/2)
}

// LastWriteMS returns the time of the last logged transaction in Unix milliseconds, or 0.
func (t *Tree) LastWriteMS() int64 { return t.evidence.last.timeMS }
