package raftcheck

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/lni/dragonboat/v4/raftpb"
)

// An Event is a moment at which a crash is especially likely to expose a bug.
type Event string

// The events.
const (
	Voted     Event = "vote"         // the replica synced a vote
	Appended  Event = "append"       // it synced entries
	Installed Event = "install"      // it synced a snapshot that replaces its log
	Committed Event = "commit"       // it declared a new entry committed
	Forwarded Event = "forward"      // it sent a membership change to its leader
	Proposed  Event = "proposal"     // it synced a membership change
	Offered   Event = "offer"        // it offered a synced entry to a follower
	Outran    Event = "early commit" // it committed an offered entry before its leader
	Changed   Event = "new roles"    // it declared a membership change committed
)

// A Checker follows all replicas of one cluster.
type Checker struct {
	violated func(error)
	observe  func(e Event, replica uint64)

	disks     map[uint64]*durable
	entries   map[entryID]entry
	leaders   map[uint64]uint64  // by term
	nominated map[uint64]bool    // replicas that some entry makes voters, even if it is not committed
	committed []uint64           // terms by index; index 0 is not used
	settledIn []uint64           // by index: the term in which the entry was committed
	configs   []config           // committed; oldest first
	skipped   map[entryID]uint64 // offered entries that a read has missed, and the replica that served it
}

type entryID struct{ index, term uint64 }

type entry struct {
	sum, previousTerm uint64
	change            *raftpb.ConfigChange
	command           bool // the state machine sees it
}

// A config is the set of voters after the change at index.
type config struct {
	index   uint64
	voters  map[uint64]bool
	removed uint64 // by this change, or 0
}

// durable is what one replica has synced.
type durable struct {
	raftpb.State
	terms    []uint64           // by index; entries that arrived in a snapshot are filled in
	parsed   map[string]int     // bytes of each log file
	applied  uint64             // the change that it has applied last, by index
	appends  int                // records with entries since then
	lastThen uint64             // its last entry at that time
	inherits uint64             // the commit index with which it entered its term
	voted    uint64             // the latest term in which it has sent a vote
	declared uint64             // the highest commit index that it has applied or sent
	offer    entryID            // the latest that it has made
	offered  map[uint64]uint64  // the highest index that it was offered, by term
	reads    map[uint64]entryID // its leader's offer when it sent each ReadIndex
	lost     bool               // its data was deleted or rolled back
}

func (d *durable) last() uint64     { return uint64(len(d.terms) - 1) }
func (d *durable) lastTerm() uint64 { return d.terms[d.last()] }

func (d *durable) has(index, term uint64) bool { return index <= d.last() && d.terms[index] == term }

// New returns a Checker that reports violations and events to the given functions.
func New(violated func(error), observe func(e Event, replica uint64)) *Checker {
	return &Checker{
		violated: violated, observe: observe, disks: map[uint64]*durable{}, entries: map[entryID]entry{},
		leaders: map[uint64]uint64{}, committed: []uint64{0}, settledIn: []uint64{0},
		configs: []config{{voters: map[uint64]bool{}}}, nominated: map[uint64]bool{}, skipped: map[entryID]uint64{},
	}
}

func (c *Checker) fail(format string, args ...any) { c.violated(fmt.Errorf(format, args...)) }

func (c *Checker) disk(replica uint64) *durable {
	if c.disks[replica] == nil {
		c.disks[replica] = &durable{terms: []uint64{0}, parsed: map[string]int{}, offered: map[uint64]uint64{}, reads: map[uint64]entryID{}}
	}
	return c.disks[replica]
}

// Last returns the index of the last entry that a replica has synced.
func (c *Checker) Last(replica uint64) uint64 { return c.disk(replica).last() }

// Commit returns the commit index that a replica has synced.
func (c *Checker) Commit(replica uint64) uint64 { return c.disk(replica).Commit }

// Lost records that a replica's data was deleted or rolled back. It must send no more messages.
func (c *Checker) Lost(replica uint64) { c.disk(replica).lost = true }

// Voters returns the voters of the latest committed membership, in order.
func (c *Checker) Voters() []uint64 {
	return slices.Sorted(maps.Keys(c.configs[len(c.configs)-1].voters))
}

// Synced takes the durable content of one of a replica's log files.
func (c *Checker) Synced(replica uint64, name string, content []byte) {
	d := c.disk(replica)
	for {
		u, next, ok := nextRecord(content, d.parsed[name])
		if !ok {
			return
		}
		if d.parsed[name] = next; u.Term != compactionTerm {
			c.saved(replica, &u)
		}
	}
}

func (c *Checker) saved(replica uint64, u *raftpb.Update) {
	d := c.disk(replica)
	if s := u.Snapshot; s.Index > 0 && !d.has(s.Index, s.Term) {
		if s.Index >= uint64(len(c.committed)) || c.committed[s.Index] != s.Term {
			c.fail("R4: server %d installs a snapshot that ends with the uncommitted entry %d of term %d", replica, s.Index, s.Term)
			return
		}
		d.terms = slices.Clone(c.committed[:s.Index+1])
		c.observe(Installed, replica)
	}
	if len(u.EntriesToSave) > 0 {
		c.appended(replica, max(d.Term, u.Term), u.EntriesToSave)
	}
	if raftpb.IsEmptyState(u.State) {
		return
	}
	if u.Term < d.Term || u.Term == d.Term && d.Vote != 0 && u.Vote != d.Vote {
		c.fail("R5: server %d replaces term %d and vote %d with term %d and vote %d", replica, d.Term, d.Vote, u.Term, u.Vote)
	}
	c.commit(replica, u.Commit, "syncs commit index") // under the old term, in which it may have led
	if u.Vote != 0 && (u.Term != d.Term || u.Vote != d.Vote) {
		c.observe(Voted, replica)
	}
	if u.Term > d.Term {
		d.inherits = u.Commit
		if u.Commit < d.applied { // it has restarted with the previous voters
			d.applied = 0
		}
	}
	d.State = u.State
}

// appended records entries that a replica has received in a term. A leader from before an entry was
// committed may still replace it, on a replica that was not among its majority.
func (c *Checker) appended(replica, term uint64, entries []raftpb.Entry) {
	d, first := c.disk(replica), entries[0].Index
	if first > d.last()+1 {
		c.fail("R5: server %d syncs entry %d, but its disk ends with entry %d", replica, first, d.last())
		return
	}
	held := min(d.last(), uint64(len(c.committed)-1))
	for held >= first && (d.terms[held] != c.committed[held] || term < c.settledIn[held]) {
		held--
	}
	c.match(replica, d.terms[first-1], entries)
	d.terms = d.terms[:first]
	for i := range entries {
		if d.terms = append(d.terms, entries[i].Term); entries[i].IsConfigChange() {
			c.observe(Proposed, replica)
		}
	}
	if held >= first && !d.has(held, c.committed[held]) {
		c.fail("R5: server %d overwrites the committed entry %d", replica, held)
	}
	d.appends++
	c.observe(Appended, replica)
}

// match compares consecutive entries with all that had the same index and term.
func (c *Checker) match(replica, previousTerm uint64, entries []raftpb.Entry) {
	for i := range entries {
		e := &entries[i]
		id, now := entryID{e.Index, e.Term}, entry{sum: uint64(crc32.ChecksumIEEE(e.Cmd)) ^ e.Key, previousTerm: previousTerm}
		if known, ok := c.entries[id]; !ok {
			now.command = !e.IsConfigChange() && len(e.Cmd) > 0
			if e.IsConfigChange() {
				now.change = new(raftpb.ConfigChange)
				raftpb.MustUnmarshal(now.change, e.Cmd)
				if now.change.Type == raftpb.AddNode {
					c.nominated[now.change.ReplicaID] = true
				}
			}
			c.entries[id] = now
		} else if known.sum != now.sum || known.previousTerm != previousTerm {
			c.fail("R3: server %d has a second version of entry %d of term %d", replica, e.Index, e.Term)
		}
		previousTerm = e.Term
	}
}
