package session

import (
	"fmt"
	"strings"
	"testing"
)

func check[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// leasedTable returns a table in which boot 1 of server 1 has a lease and the given sessions.
func leasedTable(ids ...ID) *Table {
	table := NewTable()
	table.Beat(Beat{Server: 1, Boot: 1, Number: 1})
	for _, id := range ids {
		table.Open(id, Open{Server: 1, Boot: 1, Number: uint64(id)}, false)
	}
	return table
}

func infoOf(table *Table, id ID) Info {
	info, _ := table.Get(id)
	return info
}

func checkRestorable(t *testing.T, table *Table) {
	t.Helper()
	clock, servers, sessions, tombstones := table.Snapshot()
	restored, err := Restore(clock, table.Slack(), servers, sessions, tombstones)
	if err != nil {
		t.Fatal(err)
	}
	check(t, "restored digest", restored.Digest(), table.Digest())
}

func TestSlackPadsLeasesAndDeadlines(t *testing.T) {
	for _, slack := range []Clock{2500, SlackMaxMS} {
		table := leasedTable(7)
		table.AdvanceWithSlack(0, 100, slack, nil)
		table.Beat(Beat{Server: 1, Boot: 1, Number: 2})
		table.Detach(7, 1)
		checkRestorable(t, table)
		check(t, "deadline", infoOf(table, 7).Deadline, 100+MinTimeoutMS+slack)
		for table.Live(1) {
			table.Advance(table.Clock(), table.Clock()+1, nil)
		}
		check(t, "end of the lease", table.Clock(), 100+LeaseMS+slack)
		checkRestorable(t, table)
	}
	for _, slack := range []Clock{MaxStepMS - 1, SlackMaxMS + 1} {
		if _, err := Restore(0, slack, nil, nil, nil); err == nil {
			t.Errorf("restored a slack of %d", slack)
		}
	}
}

func TestClockStopsAtItsMaximum(t *testing.T) {
	table, err := Restore(ClockMax, MaxStepMS, nil, nil, nil)
	if err != nil || table.Advance(ClockMax, ClockMax+1, nil).Applied {
		t.Errorf("the clock advanced, or: %v", err)
	}
}

func TestRefusedOpenConsumesItsNumber(t *testing.T) {
	table, open := leasedTable(), Open{Server: 1, Boot: 1, Number: 1}
	check(t, "ID 0", table.Open(0, open, false), CodeLateAttempt)
	check(t, "over the limit", table.Open(7, open, true), CodeTooMany)
	check(t, "its duplicate", table.Open(8, open, false), CodeLateAttempt)
}

func TestLargestSessionIsRestorable(t *testing.T) {
	table := leasedTable()
	table.Open(7, Open{Server: 1, Boot: 1, Number: 1, TimeoutMS: MaxTimeoutMS, Name: strings.Repeat("n", NameBytesMax)}, false)
	checkRestorable(t, table)
}

func TestWindowLimitsRepliesAndBytes(t *testing.T) {
	for size, want := range map[int]Seq{0: Window, WindowBytes / 4: 4} {
		table := leasedTable(7)
		for seq := Seq(1); seq <= want; seq++ {
			verdict, _, _ := table.Admit(7, seq, 0)
			check(t, "within the window", verdict, Apply)
			table.Record(7, seq, make([]byte, size))
		}
		_, _, code := table.Admit(7, want+1, 0)
		check(t, "beyond the window", code, CodeWindowFull)
		table.Admit(7, want+1, want-1)
		check(t, "bytes after an acknowledgment", table.replyBytes, size)
		check(t, "slots after an acknowledgment", len(table.sessions[7].replies.ring), min(int(want), ringKeep))
	}
}

func TestTableDescribesServers(t *testing.T) {
	table := leasedTable(7)
	check(t, "Beat number 0", table.Beat(Beat{Server: 3, Boot: 1}), false)
	table.Beat(Beat{Server: 2, Boot: 5, Number: 1, LowDisk: true})
	for server, boot := range map[Server]Boot{1: 1, 2: 5, 3: 0} {
		check(t, "NewestBoot", table.NewestBoot(server), boot)
		check(t, "Live", table.Live(server), server != 3)
		check(t, "LowDiskElsewhere", table.LowDiskElsewhere(server), server != 2)
		table.AttachedTo(server, 5, func(i Info) { t.Errorf("%v is attached to boot 5 of server %d", i.ID, server) })
	}
	check(t, "attempt of a session", fmt.Sprint(table.AttemptOf(7)), "1 true")
	check(t, "attempt of no session", fmt.Sprint(table.AttemptOf(8)), "0 false")
}

// Replicas must agree on these orders.
func TestServersAreListedInOrder(t *testing.T) {
	table := NewTable()
	for server := Server(20); server > 0; server-- {
		table.Beat(Beat{Server: server, Boot: 1, Number: 1})
		table.Advance(table.Clock(), table.Clock()+1, nil)
	}
	_, servers, _, _ := table.Snapshot()
	var ended []Server
	for len(ended) == 0 {
		ended = table.Advance(table.Clock(), ClockMax, nil).LeasesEnded
	}
	for i := range servers {
		check(t, "in the snapshot", servers[i].Server, Server(i+1))
		check(t, "among the ended leases", ended[i], Server(i+1))
	}
}

func TestExpiryLeftForLaterIsOverdue(t *testing.T) {
	table := leasedTable(7, 8)
	check(t, "while attached", table.Overdue(), false)
	table.Detach(7, 1)
	table.Detach(8, 1)
	table.Advance(0, 1000, nil)
	check(t, "before the deadline", table.Overdue(), false)
	table.Advance(1000, 2000, func(ID) int { return ExpireNodes })
	check(t, "at the deadline", table.Overdue(), true)
}

// balances is a ledger that keeps the tombstones of the sessions in payers.
type balances struct {
	payers  map[ID]string
	replies map[ID]int64
	graves  map[string]int64
	quoted  int64
}

func newBalances(payers map[ID]string) *balances {
	return &balances{payers: payers, replies: map[ID]int64{}, graves: map[string]int64{}}
}

func (b *balances) ChargeReplies(id ID, bytes int64)          { b.replies[id] += bytes }
func (b *balances) ChargeTombstone(payer string, bytes int64) { b.graves[payer] += bytes }

func (b *balances) Payer(id ID, bytes int64) (string, bool) {
	b.quoted = bytes
	payer, keep := b.payers[id]
	return payer, keep
}

func TestLedgerFollowsRepliesAndTombstones(t *testing.T) {
	const replyBytes = 5000
	const footprint = replyBytes + tombstoneReplyBytes
	table, ledger := leasedTable(7, 8, 9), newBalances(map[ID]string{7: "team", 8: ""})
	table.tombstonesMax = 0
	table.Record(7, 1, make([]byte, replyBytes))
	table.SetLedger(ledger)
	table.Record(7, 2, make([]byte, replyBytes))
	check(t, "two replies", ledger.replies[7], 2*footprint-WindowShareBytes)
	table.Admit(7, 3, 1)
	check(t, "one reply", ledger.replies[7], footprint-WindowShareBytes)
	check(t, "Excess", table.Excess(7), ledger.replies[7])

	table.Kill(7)
	table.Record(7, 3, make([]byte, replyBytes))
	check(t, "replies of an ended session", ledger.replies[7], 0)
	check(t, "Excess of an ended session", table.Excess(7), 0)
	check(t, "quote", ledger.quoted, tombstoneOverheadBytes+footprint)
	check(t, "tombstone", ledger.graves["team"], ledger.quoted)
	table.Kill(8)
	check(t, "unpaid tombstone beyond the limit", table.Used(8), false)
	table.tombstonesMax = 1
	table.Kill(9)
	check(t, "refused tombstone", table.Used(9), false)

	ledger = newBalances(nil)
	table.SetLedger(ledger)
	check(t, "tombstone in a new ledger", ledger.graves["team"], tombstoneOverheadBytes+footprint)
	for table.Tombstones() > 0 {
		table.Advance(table.Clock(), ClockMax, nil)
	}
	check(t, "dropped tombstone", ledger.graves["team"], 0)
	check(t, "bytes of unpaid tombstones", table.tombstoneBytes, 0)
	checkRestorable(t, table)
}

func TestFullTableRefusesSessionsAndServers(t *testing.T) {
	table := leasedTable()
	// Only the sizes of these maps matter, and real entries would take seconds to create.
	table.sessions = make(map[ID]*entry, SessionsMax)
	for id := range ID(SessionsMax) {
		table.sessions[100+id] = nil
	}
	for server := range Server(ServersMax - 1) {
		table.servers[100+server] = nil
	}
	check(t, "Open", table.Open(7, Open{Server: 1, Boot: 1, Number: 1}, false), CodeTooMany)
	check(t, "Adopt", table.Adopt(7, 0, 1), CodeTooMany)
	check(t, "Beat", table.Beat(Beat{Server: 2, Boot: 1, Number: 1}), false)
}

func restoreCopy(t *Table) (*Table, error) {
	clock, servers, sessions, tombstones := t.Snapshot()
	return Restore(clock, t.Slack(), servers, sessions, tombstones)
}
