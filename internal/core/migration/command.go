package migration

import (
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// Op is the kind of a [Command]. The values are part of the log format.
type Op uint8

// The operations. Each comment lists the fields of [Command] that the operation uses besides ID and
// Version.
const (
	Begin       Op = iota + 1 // reserve a new cluster for a take-over: Members
	Report                    // record a condition: Member, Condition, Number (reporting server)
	Follow                    // replace the follower and drop the copied sessions: Member, Epoch
	Copy                      // store a part: Follower, Number (from 0), Zxid and later fields
	Arm                       // enter the phase Armed: Follower
	Disarm                    // the copy cannot be completed: Follower
	Retire                    // allow the operator to stop a member: Member
	DeclareDead               // promise that a member will not run again: Member
	Open                      // start serving: Follower
	Abort                     // give up before the switch
	Ready                     // a hand-back command is waiting: Member, Number
	Freeze                    // stop serving
	Thaw                      // give up a hand-back
	Stage                     // a snapshot is on disk: Member, Number (its State.Freezes)
	Release                   // make the hand-back irrevocable
)

// versioned reports whether op checks and increments [State].Version. Copy and Ready do not,
// because they are so frequent that other commands would keep failing the check.
func (op Op) versioned() bool { return op != Copy && op != Ready }

// Command is a step of a migration. Applying it a second time has no effect.
type Command struct {
	ID        uint64 // chosen at random
	Op        Op
	Version   uint64
	Member    uint64
	Condition Condition
	Epoch     uint64
	Follower  uint64
	Number    uint64
	Members   []Member

	Zxid       znode.Zxid
	CaughtUpMS int64          // nonzero if this part completes the copy up to Zxid
	Deleted    []string       // subtrees, removed before Nodes are stored
	Nodes      []znode.Record // parents first
	Sessions   []Session
}

// Session is a ZooKeeper session that was opened or, if TimeoutMS is 0, closed.
type Session struct {
	ID        session.ID
	TimeoutMS int64
}
