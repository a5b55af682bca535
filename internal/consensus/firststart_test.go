package consensus

import (
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// respelled is a list of members in which some are written as localhost.
func respelled(members map[uint64]string, ids ...uint64) map[uint64]string {
	members = maps.Clone(members)
	for _, id := range ids {
		members[id] = strings.Replace(members[id], "127.0.0.1", "LocalHost", 1)
	}
	return members
}

func openAll(nodes []*node) []error {
	ctx, cancel := testContext()
	defer cancel()
	errs := make([]error, len(nodes))
	var opening sync.WaitGroup
	for i, n := range nodes {
		opening.Go(func() {
			n.cfg.Interrupt = ctx.Done()
			errs[i] = n.open()
			n.cfg.Interrupt = nil
		})
	}
	opening.Wait()
	return errs
}

// The list was grown from three to five, and two servers still have the old one: they would be a majority of three, and the
// others one of five.
func TestServersWithDifferentListsOfMembersDoNotStart(t *testing.T) {
	virtually(t, func(t *testing.T) {
		five := freeAddrs(t, 5)
		three := maps.Clone(five)
		delete(three, 4)
		delete(three, 5)
		var nodes []*node
		for id := range uint64(5) {
			list := five
			if id < 2 {
				list = three
			}
			nodes = append(nodes, newNode(t, id+1, list))
		}
		for i, err := range openAll(nodes) {
			refusedFor(t, err, ReasonMembers, fmt.Sprintf("Server %d has", i+1), peerquery.FormatMembers(three), peerquery.FormatMembers(five), "same --members")
		}

		// With the list corrected they start on the same directories.
		for _, n := range nodes {
			n.cfg.Members = five
		}
		startAll(t, nodes)
		submit(t, nodes[0], "together")
		sameLedgers(t, nodes)
	})
}

func TestAServerWhoseListNamesAnotherAddressDoesNotStart(t *testing.T) {
	virtually(t, func(t *testing.T) {
		addrs := freeAddrs(t, 4)
		list := map[uint64]string{1: addrs[1], 2: addrs[2], 3: addrs[3]}
		other := map[uint64]string{1: addrs[1], 2: addrs[2], 3: addrs[4]}
		nodes := []*node{newNode(t, 1, list), newNode(t, 2, other), newNode(t, 3, list), newNode(t, 3, other)}
		for _, err := range openAll(nodes) {
			refusedFor(t, err, ReasonMembers, addrs[3], addrs[4])
		}
	})
}

// Server 1 is content with the list, and server 2 is refused before server 3 sees its list: server 3 hears of it from server 1.
func TestAServerHearsOfAnotherListFromOneThatItHasAskedBefore(t *testing.T) {
	t.Parallel()
	addrs := freeAddrs(t, 4)
	list := map[uint64]string{1: addrs[1], 2: addrs[2], 3: addrs[3]}
	other := map[uint64]string{1: addrs[1], 2: addrs[2], 3: addrs[4]}
	var asked atomic.Int64
	answer := func(id uint64, describe func() *peerquery.Info) *transport.Transport {
		listener, err := net.Listen("tcp", list[id])
		if err != nil {
			t.Fatal(err)
		}
		return startTransport(t, transport.Config{Listener: listener, Replica: id, Members: list, Answer: func(q peerquery.Question) peerquery.Answer {
			a := peerquery.Answer{Replica: id, Cluster: "coxswain", FirstStart: true, Final: true}
			if q.Replica == 3 {
				a.Info = describe()
			}
			return a
		}})
	}
	refused := answer(2, func() *peerquery.Info {
		return &peerquery.Info{RaftAddr: list[2], Founders: list, Stage: peerquery.StageAsking}
	})
	answer(1, func() *peerquery.Info {
		info := &peerquery.Info{RaftAddr: list[1], Founders: list, Stage: peerquery.StageFound}
		if asked.Add(1) > 2 { // once in each stage
			refused.Close()
			info.Dispute = &peerquery.Dispute{Replica: 2, Founders: other}
		}
		return info
	})

	late := newNode(t, 3, list)
	ctx, cancel := testContext()
	defer cancel()
	late.cfg.Interrupt = ctx.Done()
	refusedFor(t, late.open(), ReasonMembers, addrs[3], addrs[4])
}

// Server 3 writes the others in its own way. All hand Dragonboat the same text, which ends a process that hears two for one
// server: with the first snapshot, at the latest.
func TestSpellingsOfOneAddressAreOne(t *testing.T) {
	t.Parallel()
	addrs := freeAddrs(t, 3)
	nodes := []*node{newNode(t, 1, addrs), newNode(t, 2, respelled(addrs, 3)), newNode(t, 3, respelled(addrs, 1, 2, 3))}
	nodes[2].cfg.RaftAddr = addrs[3]
	for _, n := range nodes {
		n.cfg.SnapshotEntries = 20
	}
	startAll(t, nodes)
	submit(t, nodes[2], "together")
	for _, n := range nodes {
		if got := n.log.Status().Members; !maps.Equal(got, addrs) {
			t.Errorf("server %d has the members %v, want %v", n.cfg.ReplicaID, got, addrs)
		}
	}
	nodes[2].stop(t)
	for i := range 60 {
		submit(t, nodes[0], fmt.Sprint("write ", i))
	}
	nodes[2].cfg.RaftAddr = respelled(addrs, 3)[3] // its own, too
	nodes[2].start(t)
	sameLedgers(t, nodes)
	if nodes[2].machine.recoveries() == 0 {
		t.Error("server 3 was not sent a snapshot")
	}
}

// A server of an older release has such a log.
func TestALogWithTwoSpellingsOfOneAddressIsFollowed(t *testing.T) {
	t.Parallel()
	addrs := freeAddrs(t, 3)
	nodes := []*node{newNode(t, 1, addrs), newNode(t, 2, addrs), newNode(t, 3, addrs)}
	startAll(t, nodes)
	submit(t, nodes[0], "before")
	ctx, cancel := testContext()
	defer cancel()
	fresh := newJoiner(t, 4, nil)
	opened := make(chan error, 1)
	go func() { opened <- fresh.open() }()
	waitFor(t, "the new server to wait", func() bool { return strings.Contains(fresh.lines.String(), "waiting to be added") })
	given := respelled(map[uint64]string{4: fresh.cfg.RaftAddr}, 4)[4]
	m, err := nodes[0].log.roster.read(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := nodes[0].log.raft.host.SyncRequestAddNonVoting(ctx, shardID, 4, given, m.change); err != nil {
		t.Fatal(err)
	}
	if err := <-opened; err != nil {
		t.Fatal(err)
	}
	barrierOn(t, fresh)
	submit(t, fresh, "booted 4")
	waitFor(t, "the vote", func() bool { return nodes[1].log.Status().Members[4] != "" })
	nodes = append(nodes, fresh)
	sameLedgers(t, nodes)
	for _, n := range nodes {
		n.stop(t)
	}
	startAll(t, nodes)
	submit(t, nodes[2], "after")
}

func TestANewMemberIsKnownByItsOwnAddress(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, nil)
	fresh := newJoiner(t, 4, nil)
	opened := make(chan error, 1)
	go func() { opened <- fresh.open() }()
	waitFor(t, "the new server to wait", func() bool { return strings.Contains(fresh.lines.String(), "waiting to be added") })
	ctx, cancel := testContext()
	defer cancel()
	given := respelled(map[uint64]string{4: fresh.cfg.RaftAddr}, 4)[4]
	for range 2 {
		if err := nodes[0].log.AddMember(ctx, 4, given); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-opened; err != nil {
		t.Fatal(err)
	}
	barrierOn(t, fresh)
	submit(t, fresh, "booted 4")
	for _, n := range nodes {
		waitFor(t, "the vote", func() bool { return n.log.Status().Members[4] == fresh.cfg.RaftAddr })
	}
	refusedFor(t, nodes[0].log.AddMember(ctx, 5, given), ReasonAddress, "server 4")
}

// Two clusters, and a new server's list names a server of the wrong one: nothing was lost, and nothing is to be removed there.
func TestAListThatNamesAServerOfAnotherClusterIsToBeCorrected(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 2, nil)
		submit(t, nodes[1], "booted 2")
		members := freeAddrs(t, 2)
		members[1] = nodes[0].cfg.RaftAddr
		err := newNode(t, 2, members).open()
		refusedFor(t, err, ReasonCluster, nodes[1].cfg.RaftAddr, members[2], "correct --members")
		if strings.Contains(err.Error(), "lost") {
			t.Errorf("the refusal speaks of lost data: %v", err)
		}
	})
}

// failingLogs is a log store that panics as tan does, with a text.
type failingLogs struct{ config.LogDBFactory }

func (failingLogs) Name() string { return "failing" }

func (failingLogs) Create(config.NodeHostConfig, config.LogDBCallback, []string, []string) (raftio.ILogDB, error) {
	panic("log file 7 is missing")
}

func TestAPanicWhileTheLogIsOpenedIsARefusal(t *testing.T) {
	virtually(t, func(t *testing.T) {
		cfg, err := newNode(t, 1, freeAddrs(t, 1)).cfg.complete()
		if err != nil {
			t.Fatal(err)
		}
		host := config.NodeHostConfig{NodeHostDir: t.TempDir(), RaftAddress: cfg.RaftAddr, RTTMillisecond: 10, Expert: config.ExpertConfig{LogDBFactory: failingLogs{}}}
		got, err := startHost(cfg, host)
		refusedFor(t, err, ReasonLog, cfg.raftDir(), "opening the log failed")
		if got != nil || strings.Contains(err.Error(), "nil pointer") {
			t.Errorf("%v, %v", got, err)
		}
	})
}

// A server runs alone and cannot catch up, because its cluster's other members are down. New ones with another list, which names it,
// do not wait for it.
func TestAListIsComparedWithThatOfAServerThatRuns(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		submit(t, nodes[0], "before")
		for _, n := range nodes {
			n.stop(t)
		}
		nodes[0].start(t)
		members := freeAddrs(t, 4)
		members[1] = nodes[0].cfg.RaftAddr
		refusedFor(t, newNode(t, 4, members).open(), ReasonMembers, peerquery.FormatMembers(members), peerquery.FormatMembers(nodes[0].cfg.Members), "--join")
	})
}
