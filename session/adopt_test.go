package session

import (
	"crypto/sha256"
	"fmt"
	"testing"
)

func TestZooKeeperPasswordMatchesARealSession(t *testing.T) {
	if got, want := fmt.Sprintf("%x", ZooKeeperPassword(0x200004b8b470002)), "c5554a175c6b9e3b578af4999e880d19"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAdoptedSessionWaitsForItsClient(t *testing.T) {
	table := leasedTable()
	check(t, "at an unknown server", table.Adopt(7, 5000, 2), CodeNoLease)
	check(t, "used before", table.Used(7), false)
	for _, timeout := range []struct{ asked, granted int64 }{{1, MinTimeoutMS}, {1 << 40, MaxTimeoutMS}, {5000, 5000}} {
		check(t, "Adopt", table.Adopt(7, timeout.asked, 1), CodeOK)
		check(t, "deadline", infoOf(table, 7).Deadline, Clock(timeout.granted)+MaxStepMS)
		check(t, "detached sessions", table.Detached(), 1)
	}
	table.NameAdopted(8, "absent")
	table.NameAdopted(7, "first")
	table.NameAdopted(7, "second")
	check(t, "name", infoOf(table, 7).Name, "first")
	checkRestorable(t, table)

	secret := Secret(sha256.Sum256(new(ZooKeeperPassword(7))[:]))
	check(t, "its secret", table.HasSecret(7, secret), true)
	check(t, "another secret", table.HasSecret(7, Secret{}), false)
	check(t, "another session", table.HasSecret(8, secret), false)
	check(t, "Attach", table.Attach(7, secret, 2, 1, 1), CodeOK)
	check(t, "used while open", table.Used(7), true)
	table.Kill(7)
	check(t, "used afterwards", table.Used(7), true)
}

func TestGraceExtendsEveryAdoptedSession(t *testing.T) {
	for outage, grace := range map[int64]Clock{-1: 0, 3000: 3000, 1 << 40: MaxTimeoutMS} {
		table := leasedTable()
		table.Adopt(7, 5000, 1)
		table.Adopt(8, 5000, 1)
		table.GrantGrace(outage)
		check(t, "deadline", infoOf(table, 8).Deadline, 5000+MaxStepMS+grace)
		check(t, "detached sessions", table.Detached(), 2)
		checkRestorable(t, table)
	}
}

func TestDetachAppliesOnceToItsAttempt(t *testing.T) {
	table := leasedTable(7)
	table.Detach(8, 1)
	table.Detach(7, 2)
	check(t, "attached", infoOf(table, 7).Attached, true)
	table.Detach(7, 1)
	table.Advance(0, 500, nil)
	table.Detach(7, 1)
	check(t, "deadline", infoOf(table, 7).Deadline, MinTimeoutMS+MaxStepMS)
	check(t, "repeating the attempt", table.Attach(7, Secret{}, 1, 1, 1), CodeLateAttempt)
	table.AttachedTo(1, 1, func(i Info) { t.Errorf("%v is still attached", i.ID) })
}
