package consensus

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// knowing lets a node run a release that knows feature levels up to newest. The level of its machine is 2 after the command "raise".
func knowing(n *node, newest uint64, release string) {
	n.cfg.NewestLevel, n.cfg.Release = newest, release
	n.cfg.Level = func() uint64 {
		n.machine.mu.Lock()
		defer n.machine.mu.Unlock()
		if n.machine.seen["raise"] {
			return 2
		}
		return 1
	}
}

func clusterKnowing(t *testing.T, newest ...uint64) []*node {
	t.Helper()
	addrs := freeAddrs(t, len(newest))
	var nodes []*node
	for i, level := range newest {
		n := newNode(t, uint64(i+1), addrs)
		knowing(n, level, "v2")
		nodes = append(nodes, n)
	}
	startAll(t, nodes)
	return nodes
}

// raise does what a server does when an operator asks for level 2.
func raise(t *testing.T, n *node) {
	t.Helper()
	ctx, cancel := testContext()
	defer cancel()
	if err := n.log.PrepareLevel(ctx, 2); err != nil {
		t.Fatal(err)
	}
	submit(t, n, "raise")
}

// markOf is the feature level for which a data directory is marked, and whether releases without levels refuse to open it.
func markOf(t *testing.T, n *node) (level uint64, refused bool) {
	t.Helper()
	text, err := os.ReadFile(n.cfg.DataDir + "/" + identityName)
	if err != nil {
		t.Fatal(err)
	}
	var id identity
	if err := json.Unmarshal(text, &id); err != nil {
		t.Fatal(err)
	}
	return id.Level, id.Format != identityFormat
}

func TestALevelIsPreparedOnlyIfEveryMemberKnowsIt(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := clusterKnowing(t, 2, 2, 1)
		prepare := func() error {
			ctx, cancel := testContext()
			defer cancel()
			return nodes[0].log.PrepareLevel(ctx, 2)
		}
		refusedFor(t, prepare(), ReasonLevel, "server 3 supports levels up to 1: upgrade it")
		nodes[2].stop(t)
		refusedFor(t, prepare(), ReasonLevel, "server 3 is unreachable", "connection refused")
		for _, n := range nodes {
			if level, refused := markOf(t, n); level != 0 || refused {
				t.Errorf("the directory of server %d was marked for level %d", n.cfg.ReplicaID, level)
			}
		}
	})
}

func TestEveryDirectoryIsMarkedBeforeTheLevelRises(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := clusterKnowing(t, 2, 2, 2)
		raise(t, nodes[1])
		for _, n := range nodes {
			waitFor(t, "the level", func() bool { return n.cfg.Level() == 2 })
			if level, refused := markOf(t, n); level != 2 || !refused {
				t.Errorf("server %d has applied level 2, and its directory is marked for %d", n.cfg.ReplicaID, level)
			}
		}
		for _, n := range nodes {
			n.stop(t)
		}
		startAll(t, nodes)
		submit(t, nodes[0], "after the restart")
		sameLedgers(t, nodes)

		old := nodes[2]
		old.stop(t)
		old.cfg.NewestLevel = 1
		refusedFor(t, old.open(), ReasonLevel, "feature level 2", "levels up to 1", "run release v2 or a later one")
	})
}

// A leader that has applied a level discards messages from followers that have not heard of it yet.
func TestRaiseDelaysNoRequestInFlight(t *testing.T) {
	for name, request := range map[string]func(*testing.T, *node){
		"write": func(t *testing.T, n *node) { submit(t, n, "write") },
		"read":  func(t *testing.T, n *node) { barrierOn(t, n) },
	} {
		runVirtually(t, name, func(t *testing.T) {
			nodes := clusterKnowing(t, 2, 2, 2)
			leader := leaderOf(t, nodes)
			follower := nodes[leader.cfg.ReplicaID%3]
			submit(t, follower, "before")
			synctest.Wait()

			leader.machine.mu.Lock()
			leader.machine.seen["raise"] = true
			leader.machine.mu.Unlock()
			go func() {
				synctest.Wait() // until the leader has discarded the request
				if err := leader.log.mark(2); err != nil {
					t.Error(err)
				}
			}()
			began := time.Now()
			request(t, follower)
			if took := time.Since(began); took >= electionTicks*tickDefault {
				t.Errorf("the request took %v", took)
			}
		})
	}
}

func TestOnlyServersThatKnowTheLevelJoin(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := clusterKnowing(t, 2)
		raise(t, nodes[0])
		old := newJoiner(t, 2, nil)
		interrupt := make(chan struct{})
		old.cfg.Interrupt = interrupt
		opened := make(chan error, 1)
		go func() { opened <- old.open() }()
		waitFor(t, "the old server to wait", func() bool { return strings.Contains(old.lines.String(), "waiting to be added") })
		ctx, cancel := testContext()
		defer cancel()
		refusedFor(t, nodes[0].log.AddMember(ctx, 2, old.cfg.RaftAddr), ReasonLevel, "server 2 was not added", "start it with release v2 or a later one")
		close(interrupt)
		refusedFor(t, <-opened, ReasonInterrupted)

		fresh := newJoiner(t, 3, nil)
		knowing(fresh, 2, "v2")
		join(t, nodes[0], fresh)
		if level, refused := markOf(t, fresh); level != 2 || !refused {
			t.Errorf("the directory of the new server is marked for level %d", level)
		}
	})
}

// A server that was away while the level rose has an unmarked directory, so any release opens it.
func TestAMemberThatDoesNotKnowTheLevelEnds(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := clusterKnowing(t, 2, 2, 2)
		away := nodes[2]
		away.stop(t)
		// It was there when the members were asked.
		if err := nodes[0].log.dir.mark(2); err != nil {
			t.Fatal(err)
		}
		submit(t, nodes[0], "raise")
		ended := recordFatal(away)
		away.cfg.NewestLevel = 1
		if err := away.open(); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, <-ended, ReasonLevel, "the cluster has feature level 2", "run release v2")
		if got := away.machine.list(); len(got) > 0 {
			t.Errorf("it has applied %q", got)
		}
		away.stop(t)
		away.cfg.NewestLevel = 2
		away.start(t)
		barrierOn(t, away)
		sameLedgers(t, nodes)
	})
}

// testdata has the identity of a marked directory. It never changes.
func TestGoldenMark(t *testing.T) {
	const golden = "testdata/identity-marked.json"
	want := identity{Format: identityFormat, Cluster: "blue", Replica: 2, Hostname: "host", RaftAddr: "10.0.0.2:7281", Joined: true}
	d := openedDir(t)
	d.release = "v2"
	if err := errors.Join(d.writeIdentity(want), d.mark(2), d.mark(1)); err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(d.file(identityName))
	if err != nil {
		t.Fatal(err)
	}
	keepGolden(t, golden, written)
	if kept, err := os.ReadFile(golden); err != nil || string(kept) != string(written) {
		t.Errorf("the identity of a marked directory has changed: %v\ngot\n%s\nwant\n%s", err, written, kept)
	}
	want.Format, want.Level, want.Release = identityFormatMarked, 2, "v2"
	if id, err := d.readIdentity(); err != nil || !reflect.DeepEqual(*id, want) {
		t.Errorf("%+v, %v", id, err)
	}
}

// A directory whose mark cannot be written does not count as marked, so the server accepts no message of the new level.
func TestAMarkThatCannotBeWritten(t *testing.T) {
	d := openedDir(t)
	if err := d.writeIdentity(identity{Format: identityFormat, Cluster: "blue", Replica: 2, Hostname: "host", RaftAddr: "10.0.0.2:7281", Joined: true}); err != nil {
		t.Fatal(err)
	}
	d.fileSystem = readOnly{d.fileSystem}
	refusedFor(t, d.mark(2), ReasonNotWritable, identityName)
	if d.level.Load() != 1 {
		t.Errorf("marked for level %d", d.level.Load())
	}
}

// readOnly is a file system on which no file can be written.
type readOnly struct{ disk.FileSystem }

func (readOnly) OpenFile(string, int, fs.FileMode) (disk.File, error) { return nil, fs.ErrPermission }

// A backup of a cluster with a higher level is restored by releases that know the level, and only they open the result.
func TestARestoredDirectoryIsMarkedForTheLevelOfItsState(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		n.cfg.NewestLevel, n.cfg.Release, n.cfg.Level = 2, "v2", func() uint64 { return 2 }
		write := func(w io.Writer) error { return ledgerSnapshot{"raise"}.WriteTo(w, nil) }
		if err := Restore(n.cfg, Beginning{Index: 1 << 40, Term: 1 << 32, Write: write}); err != nil {
			t.Fatal(err)
		}
		if level, refused := markOf(t, n); level != 2 || !refused {
			t.Errorf("it is marked for level %d", level)
		}
		n.cfg.NewestLevel = 1
		refusedFor(t, n.open(), ReasonLevel, "run release v2 or a later one")
	})
}
