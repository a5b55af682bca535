package consensus

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/rs/zerolog"
)

// survive opens the data directory of a stopped replica and returns what its machine has.
func survive(t *testing.T, dir string) (*Survivor, *ledger) {
	t.Helper()
	m := newLedger()
	s, err := OpenSurvivor(dir, zerolog.Nop(), m)
	if err != nil {
		t.Fatal(err)
	}
	return s, m
}

func TestASurvivorFoundsACluster(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, func(c *Config) { c.SnapshotEntries = 20 })
		for i := range 50 {
			submit(t, nodes[i%3], strings.Repeat("x", i+1))
		}
		want := sameLedgers(t, nodes)
		waitFor(t, "a snapshot", func() bool { return nodes[0].log.cfg.snapshotBytes() > 0 })
		for _, n := range nodes {
			n.stop(t)
		}
		dir := nodes[0].cfg.DataDir
		s, m := survive(t, dir)
		if !slices.Equal(m.list(), want) {
			t.Errorf("the survivor has %d commands, want %d", len(m.list()), len(want))
		}
		if m.recoveries() != 1 {
			t.Errorf("%d snapshots were read, want 1", m.recoveries())
		}
		if !slices.Equal(s.Others, []uint64{2, 3}) {
			t.Errorf("the other members are %v", s.Others)
		}

		broken := errors.New("the disk is full")
		if _, err := s.Found(Beginning{Index: 1000, Term: 1000, Write: func(io.Writer) error { return broken }}); !errors.Is(err, broken) {
			t.Errorf("a state that cannot be written: %v", err)
		}
		crashed := t.TempDir() // what a crash would leave
		old, err := s.Found(Beginning{Index: 1000, Term: 1000, Write: func(w io.Writer) error {
			if err := os.CopyFS(crashed, os.DirFS(dir)); err != nil {
				return err
			}
			snapshot, err := m.Snapshot()
			if err != nil {
				return err
			}
			return snapshot.WriteTo(w, nil)
		}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(old); err != nil {
			t.Errorf("the old log: %v", err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		n := nodes[0]
		n.start(t)
		submit(t, n, "alone")
		if got := n.machine.list(); !slices.Equal(got, append(want, "alone")) {
			t.Errorf("the new cluster has %d commands, want %d", len(got), len(want)+1)
		}
		n.stop(t)

		n.cfg.DataDir = crashed
		if err := n.open(); !errors.Is(err, ReasonLog) || !strings.Contains(err.Error(), "run it again") {
			t.Errorf("after an interrupted founding: %v", err)
		}
		s, m = survive(t, crashed)
		if !slices.Equal(m.list(), want) {
			t.Errorf("after an interrupted founding, the survivor has %d commands, want %d", len(m.list()), len(want))
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyADirectoryWithDataSurvives(t *testing.T) {
	dir := t.TempDir()
	if _, err := OpenSurvivor(dir, zerolog.Nop(), newLedger()); !errors.Is(err, ReasonIdentity) {
		t.Errorf("an empty directory: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("files are in it now: %v, %v", left, err)
	}
}

// otherMembers stops n and returns the other members according to its data directory.
func otherMembers(t *testing.T, n *node) []uint64 {
	t.Helper()
	n.stop(t)
	s, _ := survive(t, n.cfg.DataDir)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return s.Others
}

func TestSurvivorIsAloneAfterRemovingItsPeer(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 2, nil)
		submit(t, nodes[0], "first")
		remove(t, nodes[0], 2)
		if others := otherMembers(t, nodes[0]); len(others) > 0 {
			t.Errorf("the other members are %v, want none", others)
		}
	})
}

func TestSurvivorKeepsPeerThatFailedDuringItsRemoval(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 2, nil)
		leader := leaderOf(t, nodes)
		peer := nodes[2-leader.cfg.ReplicaID]
		m, err := leader.log.roster.read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		peer.stop(t)
		err = leader.log.withHostFor(t.Context(), time.Second, func(ctx context.Context, host *dragonboat.NodeHost) error {
			return host.SyncRequestDeleteReplica(ctx, shardID, peer.cfg.ReplicaID, m.change)
		})
		if err == nil {
			t.Fatal("the removal succeeded without a quorum")
		}
		if others := otherMembers(t, leader); !slices.Equal(others, []uint64{peer.cfg.ReplicaID}) {
			t.Errorf("the other members are %v, want server %d", others, peer.cfg.ReplicaID)
		}
	})
}
