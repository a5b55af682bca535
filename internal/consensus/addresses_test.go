package consensus

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// move gives a server that does not run another address in its configuration.
func (n *node) move(addr string) { n.cfg.RaftAddr, n.cfg.Members = addr, nil }

func updateMember(t *testing.T, through *node, id uint64, addr string) {
	t.Helper()
	ctx, cancel := testContext()
	defer cancel()
	if err := through.log.UpdateMember(ctx, id, addr); err != nil {
		t.Fatal(err)
	}
}

func TestAStoppedServerMovesToAnotherAddress(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		submit(t, nodes[0], "before")
		moving, old := nodes[1], nodes[1].cfg.RaftAddr
		others := startLoad(t, nodes[0], nodes[2])
		for range 2 { // there and somewhere else
			addr := freeAddrs(t, 1)[1]
			moving.stop(t)
			others.goesOn(t)
			moving.move(addr)
			refusedFor(t, moving.open(), ReasonRaftAddr, "coxswain members update 2 "+addr, old)
			updateMember(t, nodes[0], 2, addr)
			moving.start(t)
			submit(t, moving, "from its new address")
			for _, n := range nodes {
				if got := n.log.Status().Members[2]; got != addr {
					t.Errorf("server %d has server 2 at %s, want %s", n.cfg.ReplicaID, got, addr)
				}
			}
			old = addr
		}
		others.check(t, nodes...)
		nodes[0].stop(t) // the others must reach each other, also after a restart
		nodes[2].stop(t)
		nodes[2].start(t)
		submit(t, nodes[2], "without server 1")
	})
}

// Each server takes the address of the next one.
func TestAllServersMoveAtOnce(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		submit(t, nodes[0], "before")
		addrs := map[uint64]string{1: nodes[1].cfg.RaftAddr, 2: nodes[2].cfg.RaftAddr, 3: nodes[0].cfg.RaftAddr}
		for _, n := range nodes {
			n.stop(t)
		}
		for _, n := range nodes {
			n.move(addrs[n.cfg.ReplicaID])
			if got, err := MoveServers(n.cfg.DataDir, addrs); err != nil || !maps.Equal(got, addrs) {
				t.Fatalf("%v, %v", got, err)
			}
		}
		startAll(t, nodes)
		submit(t, nodes[2], "after")
		sameLedgers(t, nodes)
		if got := nodes[0].log.Status().Members; !maps.Equal(got, addrs) {
			t.Errorf("members %v, want %v", got, addrs)
		}
	})
}

func TestAServerThatWasDownLearnsWhereTheOthersAre(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		down := nodes[2]
		down.stop(t)
		submit(t, nodes[0], "before")
		for i, n := range nodes[:2] {
			addr := freeAddrs(t, 1)[1]
			n.stop(t)
			n.move(addr)
			updateMember(t, nodes[1-i], n.cfg.ReplicaID, addr)
			n.start(t)
			barrierOn(t, n)
		}
		down.start(t)
		submit(t, down, "after")
		sameLedgers(t, nodes)
	})
}

func TestAServerThatJoinsFindsServersThatHaveMoved(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		for i, n := range nodes {
			addr := freeAddrs(t, 1)[1]
			n.stop(t)
			n.move(addr)
			updateMember(t, nodes[(i+1)%3], n.cfg.ReplicaID, addr)
			n.start(t)
			barrierOn(t, n)
		}
		joiner := newJoiner(t, 4, nil)
		join(t, nodes[0], joiner)
		submit(t, joiner, "from the new one")
		sameLedgers(t, append(nodes, joiner))
	})
}

func TestACopyOfADataDirectoryDoesNotRunBesideTheServer(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		original := nodes[1]
		original.stop(t)
		duplicate := newNode(t, 2, nil)
		if err := os.CopyFS(duplicate.cfg.DataDir, os.DirFS(original.cfg.DataDir)); err != nil {
			t.Fatal(err)
		}
		addr := freeAddrs(t, 1)[1]
		original.start(t)
		barrierOn(t, original)
		duplicate.move(addr)
		refusedFor(t, duplicate.open(), ReasonRaftAddr, addr)
		refusedFor(t, nodes[0].log.UpdateMember(t.Context(), 2, addr), ReasonRunning, "still running", "stop it")
		if _, err := MoveServers(duplicate.cfg.DataDir, map[uint64]string{2: addr}); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, duplicate.open(), ReasonRunning, "is a copy", original.cfg.RaftAddr)
		submit(t, original, "undisturbed")
	})
}

func TestAServerEndsThatIsStartedWhereItWasBeforeItMoved(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		moved := nodes[1]
		moved.stop(t)
		updateMember(t, nodes[0], 2, freeAddrs(t, 1)[1])
		ended := recordFatal(moved)
		moved.start(t)
		refusedFor(t, <-ended, ReasonRaftAddr, "was moved", "start it with its new address")
	})
}

func TestAddressesThatServersCannotMoveTo(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		nodes[1].stop(t)
		free := freeAddrs(t, 1)[1]
		for name, c := range map[string]struct {
			id     uint64
			addr   string
			reason Reason
			says   string
		}{
			"another server's": {2, nodes[2].cfg.RaftAddr, ReasonAddress, "used by server 3"},
			"every interface":  {2, "0.0.0.0" + free[strings.LastIndexByte(free, ':'):], ReasonAddress, "host:port"},
			"no such server":   {7, free, ReasonUnknownMember, "1, 2, 3"},
			"this server":      {1, free, ReasonSelf, "stop it first"},
			"one that runs":    {3, free, ReasonRunning, "stop it"},
		} {
			bubble.Step(t, name, func(t *testing.T) {
				refusedFor(t, nodes[0].log.UpdateMember(t.Context(), c.id, c.addr), c.reason, c.says)
			})
		}
		running, cancel := context.WithCancel(t.Context())
		cancel()
		if err := nodes[0].log.UpdateMember(running, 2, free); !errors.Is(err, context.Canceled) {
			t.Errorf("after the caller has given up: %v", err)
		}
	})
}

func TestOnlyTheDataDirectoryOfAStoppedServerIsChanged(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		free := map[uint64]string{1: freeAddrs(t, 1)[1]}
		if _, err := MoveServers(n.cfg.DataDir, free); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("no directory: %v", err)
		}
		n.start(t)
		_, err := MoveServers(n.cfg.DataDir, free)
		refusedFor(t, err, ReasonLocked, "stop it first")
		n.stop(t)
		_, err = MoveServers(n.cfg.DataDir, map[uint64]string{2: free[1]})
		refusedFor(t, err, ReasonUnknownMember, "no record of server 2")
		if _, err := MoveServers(n.cfg.DataDir, free); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, n.open(), ReasonRaftAddr, free[1], n.cfg.RaftAddr)
		n.move(free[1])
		n.start(t)
		submit(t, n, "moved alone")
		n.stop(t)
		if err := os.WriteFile(filepath.Join(n.cfg.DataDir, addressesName), []byte("{}"), 0o600); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, n.open(), ReasonIdentity, addressesName, strings.ToLower("delete it"))
	})
}

// The others were not informed. They ask the server when it sends them messages.
func TestAServerMovesWithItsOwnDataDirectoryAlone(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		addr := map[uint64]string{2: freeAddrs(t, 1)[1]}
		nodes[1].stop(t)
		if _, err := MoveServers(nodes[1].cfg.DataDir, addr); err != nil {
			t.Fatal(err)
		}
		nodes[1].move(addr[2])
		nodes[1].start(t)
		submit(t, nodes[1], "from its new address")
		sameLedgers(t, nodes)
	})
}
