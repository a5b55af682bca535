package session

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
)

// Record is one session in a snapshot.
type Record struct {
	ID        ID
	Secret    Secret
	TimeoutMS int64
	Server    Server // current or most recent server
	Boot      Boot
	Attempt   Attempt
	Attached  bool
	Deadline  Clock // 0 while attached
	Last      Seq
	Acked     Seq
	Replies   [][]byte // replies to writes (Acked, Last], in order; shared and immutable
	Name      string   // at most NameBytesMax bytes
}

// ServerRecord is one server in a snapshot.
type ServerRecord struct {
	Server   Server
	Boot     Boot
	Beats    uint64 // number of the newest Beat of this boot
	Opens    uint64 // number of the newest Open of this boot
	Live     bool   // the lease has not ended
	LeaseEnd Clock  // 0 unless Live
	LowDisk  bool   // false unless Live
}

// Snapshot returns the table's contents, with servers and sessions in ascending ID order and
// tombstones oldest first. The records are copies, but their replies are shared and immutable. It
// takes about 0.1 µs per session.
func (t *Table) Snapshot() (clock Clock, servers []ServerRecord, sessions []Record, tombstones []Tombstone) {
	servers = make([]ServerRecord, 0, len(t.servers))
	for _, h := range t.servers {
		servers = append(servers, ServerRecord{
			Server: h.server, Boot: h.boot, Beats: h.beats, Opens: h.opens, Live: h.live, LeaseEnd: h.leaseEnd, LowDisk: h.lowDisk,
		})
	}
	slices.SortFunc(servers, func(a, b ServerRecord) int { return cmp.Compare(a.Server, b.Server) })
	sessions = make([]Record, 0, len(t.sessions))
	t.order.Scan(func(e *entry) bool {
		sessions = append(sessions, Record{
			ID: e.id, Secret: e.secret, TimeoutMS: e.timeoutMS, Server: e.server, Boot: e.boot, Attempt: e.attempt,
			Attached: e.attached, Deadline: e.deadline, Last: e.last, Acked: e.acked, Replies: e.replies.all(), Name: e.name,
		})
		return true
	})
	tombstones = make([]Tombstone, 0, len(t.tombstones))
	t.tombstonesByEnd.Scan(func(g *tombstone) bool {
		tombstones = append(tombstones, g.Tombstone)
		return true
	})
	return t.clock, servers, sessions, tombstones
}

// Restore rebuilds a table, with the same digest, from a snapshot. It retains the reply slices. An
// invalid record means that the snapshot is corrupt, and the error names the record.
// slack is the table's [Table.Slack].
func Restore(clock, slack Clock, servers []ServerRecord, sessions []Record, tombstones []Tombstone) (*Table, error) {
	t := NewTable()
	switch {
	case slack < MaxStepMS || slack > SlackMaxMS:
		return nil, fmt.Errorf("clock slack %d is outside [%d, %d]", slack, MaxStepMS, SlackMaxMS)
	case clock < 0 || clock > ClockMax+MaxStepMS:
		return nil, fmt.Errorf("cluster clock %d is outside [0, %d]", clock, ClockMax+MaxStepMS)
	case len(servers) > ServersMax:
		return nil, fmt.Errorf("%d servers, the limit is %d", len(servers), ServersMax)
	case len(sessions) > SessionsMax:
		return nil, fmt.Errorf("%d sessions, the limit is %d", len(sessions), SessionsMax)
	}
	t.clock, t.extraSlack = clock, slack-MaxStepMS
	for i := range servers {
		if err := t.restoreServer(&servers[i]); err != nil {
			return nil, fmt.Errorf("server %d: %w", servers[i].Server, err)
		}
	}
	for i := range sessions {
		if err := t.restoreSession(&sessions[i]); err != nil {
			return nil, fmt.Errorf("session %v: %w", sessions[i].ID, err)
		}
	}
	for i := range tombstones {
		if err := t.restoreTombstone(&tombstones[i]); err != nil {
			return nil, fmt.Errorf("tombstone of session %v: %w", tombstones[i].ID, err)
		}
	}
	if n := t.evictable.Len(); n > TombstonesMax {
		return nil, fmt.Errorf("%d tombstones, the limit is %d", n, TombstonesMax)
	}
	return t, nil
}

func (t *Table) restoreServer(r *ServerRecord) error {
	switch {
	case t.servers[r.Server] != nil:
		return errors.New("duplicate record")
	case r.Beats == 0:
		return errors.New("it has never sent a Beat")
	case r.Live && (r.LeaseEnd <= t.clock || r.LeaseEnd > t.clock+LeaseMS+t.Slack()):
		return fmt.Errorf("its live lease ends at %d, the clock is %d", r.LeaseEnd, t.clock)
	case !r.Live && (r.LeaseEnd != 0 || r.LowDisk):
		return errors.New("it has no live lease, yet its lease end or low-disk flag is set")
	}
	h := newReplica(r.Server)
	h.boot, h.beats, h.opens, h.live, h.leaseEnd, h.lowDisk = r.Boot, r.Beats, r.Opens, r.Live, r.LeaseEnd, r.LowDisk
	t.servers[r.Server] = h
	if h.live {
		t.leases.Set(h)
	}
	if h.lowDisk {
		t.lowDisk++
	}
	t.sealReplica(h)
	return nil
}

func (t *Table) restoreSession(r *Record) error {
	h := t.servers[r.Server]
	switch {
	case r.ID == 0:
		return errors.New("invalid id 0")
	case t.sessions[r.ID] != nil:
		return errors.New("duplicate record")
	case r.TimeoutMS < MinTimeoutMS || r.TimeoutMS > MaxTimeoutMS:
		return fmt.Errorf("timeout %d ms is outside [%d, %d]", r.TimeoutMS, MinTimeoutMS, MaxTimeoutMS)
	case r.Attempt == 0:
		return errors.New("it has no attempt")
	case h == nil:
		return fmt.Errorf("its server %d is unknown", r.Server)
	case r.Attached && (!h.live || h.boot != r.Boot || r.Deadline != 0):
		return fmt.Errorf("attached to boot %d of server %d without a live lease, or with a deadline", r.Boot, r.Server)
	case !r.Attached && (r.Boot > h.boot || r.Deadline <= 0 || r.Deadline > t.clock+Clock(r.TimeoutMS)+t.Slack()+r.graceMax()):
		return fmt.Errorf("detached from boot %d of server %d with deadline %d at clock %d", r.Boot, r.Server, r.Deadline, t.clock)
	case len(r.Name) > NameBytesMax:
		return fmt.Errorf("its name has %d bytes, the limit is %d", len(r.Name), NameBytesMax)
	}
	if err := soundReplies(r.Acked, r.Last, r.Replies); err != nil {
		return err
	}
	e := &entry{
		id: r.ID, secret: r.Secret, timeoutMS: r.TimeoutMS, name: r.Name, server: r.Server, boot: r.Boot, attempt: r.Attempt,
		attached: r.Attached, deadline: r.Deadline, last: r.Last, acked: r.Acked,
	}
	for i, reply := range r.Replies {
		e.replies.add(r.Acked+Seq(i)+1, reply)
	}
	t.replyBytes += e.replies.bytes
	t.sessions[r.ID] = e
	t.order.Set(e)
	if e.attached {
		h.attached.Set(e)
	} else {
		t.deadlines.Set(e)
	}
	t.seal(e)
	return nil
}

func (t *Table) restoreTombstone(r *Tombstone) error {
	switch {
	case r.ID == 0:
		return errors.New("invalid id 0")
	case t.tombstones[r.ID] != nil:
		return errors.New("duplicate record")
	case t.sessions[r.ID] != nil:
		return errors.New("the session is still alive")
	case r.Buried < 0 || r.Buried > t.clock:
		return fmt.Errorf("it ended at %d, the clock is %d", r.Buried, t.clock)
	}
	if err := soundReplies(r.Acked, r.Last, r.Replies); err != nil {
		return err
	}
	t.addTombstone(&tombstone{Tombstone: *r})
	if t.tombstoneBytes > t.tombstoneBytesMax {
		return fmt.Errorf("the replies of it and of those before exceed %d bytes", t.tombstoneBytesMax)
	}
	return nil
}

// soundReplies checks that kept is a valid set of replies to the writes (acked, last].
func soundReplies(acked, last Seq, kept [][]byte) error {
	switch {
	case acked > last || last == math.MaxUint64:
		return fmt.Errorf("write %d is acknowledged, the last one is %d", acked, last)
	case uint64(len(kept)) != uint64(last-acked) || len(kept) > Window:
		return fmt.Errorf("%d replies for the writes after %d up to %d", len(kept), acked, last)
	}
	size := 0
	for _, reply := range kept {
		if size >= WindowBytes { // only the last reply may overshoot
			return fmt.Errorf("its replies exceed %d bytes", WindowBytes)
		}
		size += len(reply)
	}
	return nil
}
