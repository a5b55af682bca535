package datadir

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io/fs"
	"maps"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/golang/snappy"

	"github.com/coxswain-io/coxswain/znode"
)

// A snapshot has the name of the last transaction before it, and may have later ones.
func TestASnapshotThatWasTakenWhileWritesWentOn(t *testing.T) {
	nodes := files{
		"snapshot.5": snapshot(stored{path: "/a", zxid: 3, list: openList, created: 2}, stored{path: "/a/new", zxid: 8, list: 77}),
		"log.1": logFile(1, create("/old", 1), remove("/old"), create("/a", 2), create("/a/x", 1), remove("/a/x"),
			create("/a/new", 2), remove("/a/new"), create("/a/new", 3), create("/a/more", 4), set("/a/more", "x", 1)),
	}.tree(t)
	expectNodes(t, nodes, "/a", "/a/new", "/a/more")
	if n := nodes["/a/new"]; n.Czxid != 8 || len(n.ACL) != 1 || n.ACL[0] != readers[0] {
		t.Errorf("the list that was new: %+v", n)
	}
	if n := nodes["/a"]; n.Created != 4 || n.Pzxid != 9 {
		t.Errorf("%+v", n)
	}
	if n := nodes["/a/more"]; string(n.Data) != "x" || n.Version != 1 || n.Mzxid != 10 {
		t.Errorf("%+v", n)
	}
}

// The snapshot has a node below a parent that, where the log begins, is still an earlier one of the same path.
func TestAParentThatWasCreatedAgain(t *testing.T) {
	nodes := files{
		"snapshot.5": snapshot(stored{path: "/a", zxid: 7, list: openList, created: 1}, stored{path: "/a/b", zxid: 8, list: openList, created: 1},
			stored{path: "/a/b/c", zxid: 9, list: openList}),
		"log.6": logFile(6, remove("/a"), create("/a", 2), create("/a/b", 1), create("/a/b/c", 1)),
	}.tree(t)
	expectNodes(t, nodes, "/a", "/a/b", "/a/b/c")
}

func TestAFailedMultiHasNoEffect(t *testing.T) {
	nodes := files{
		"snapshot.0": snapshot(),
		"log.1": logFile(1, multi(create("/never", 1), failure()), failure(),
			multi(create("/a", 1), create("/a/b", 1), set("/a/b", "x", 1), remove("/a/b"))),
	}.tree(t)
	expectNodes(t, nodes, "/a")
}

func TestKindsOfNodes(t *testing.T) {
	const hour = 3_600_000
	nodes := files{
		"snapshot.0": snapshot(stored{path: "/box", owner: 1 << 63, list: openList}, stored{path: "/ttl", owner: 0xff<<56 | hour, list: openList},
			stored{path: "/eph", owner: 0xff12000000000001, list: openList}),
		"log.1": logFile(1, createContainer("/box2", 1), createTTL("/ttl2", 2, hour), createEphemeral("/eph2", 3)),
	}.tree(t)
	expectNodes(t, nodes, "/box", "/ttl", "/eph", "/box2", "/ttl2", "/eph2")
	for path, want := range map[string]Node{
		"/box": {Kind: znode.Container}, "/box2": {Kind: znode.Container}, "/ttl": {Kind: znode.TTL, TTLMS: hour}, "/ttl2": {Kind: znode.TTL, TTLMS: hour},
		"/eph": {Kind: znode.Ephemeral, Owner: 0xff12000000000001}, "/eph2": {Kind: znode.Ephemeral, Owner: someSession},
	} {
		if n := nodes[path]; n.Kind != want.Kind || n.TTLMS != want.TTLMS || n.Owner != want.Owner {
			t.Errorf("%s is %v, ttl %d, owner %x", path, n.Kind, n.TTLMS, n.Owner)
		}
	}
}

func TestTheEndOfASession(t *testing.T) {
	for name, end := range map[string]change{"new servers": closeSession("/eph", "/eph2"), "old servers": {op: closeSession().op}} {
		t.Run(name, func(t *testing.T) {
			nodes := files{
				"snapshot.0": snapshot(stored{path: "/eph", owner: someSession, list: openList}, stored{path: "/other", owner: 7, list: openList}),
				"log.1":      logFile(1, createEphemeral("/eph2", 1), end),
			}.tree(t)
			expectNodes(t, nodes, "/other")
		})
	}
}

func TestClosedSessionDoesNotChangeSuccessorInSnapshot(t *testing.T) {
	nodes := files{
		"snapshot.0": snapshot(stored{path: "/leader", owner: 7, zxid: 3, list: openList}),
		"log.1":      logFile(1, set("/leader", "old", 1), closeSession("/leader"), create("/leader", 2)),
	}.tree(t)
	if n := nodes["/leader"]; len(n.Data) > 0 || n.Version != 0 || n.Mzxid != 3 {
		t.Errorf("the successor inherited a change: %+v", n)
	}
}

func TestSessionOfServer255IsNotTTL(t *testing.T) {
	const owner = 0xff00_0012_3456_0000
	var n Node
	if n.setOwner(owner, map[uint64]int32{owner: 30_000}); n.Kind != znode.Ephemeral || n.Owner != owner {
		t.Errorf("got %+v, want an ephemeral node", n)
	}
}

// What ZooKeeper keeps for itself is not part of the tree.
func TestZooKeepersOwnNodesAreLeftOut(t *testing.T) {
	nodes := files{
		"snapshot.0": snapshot(stored{path: "/zookeeper", list: openList}, stored{path: "/zookeeper/quota", list: openList}),
		"log.1":      logFile(1, create("/zookeeper/quota/a", 1), create("/zookeepers", 1), remove("/zookeeper/quota/a")),
	}.tree(t)
	expectNodes(t, nodes, "/zookeepers")
}

func TestCompressedSnapshots(t *testing.T) {
	plain := snapshot(stored{path: "/a", data: bytes.Repeat([]byte("data"), 50_000), list: openList})
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	w.Write(plain)
	w.Close()
	for name, content := range map[string][]byte{"snapshot.0": plain, "snapshot.0.gz": zipped.Bytes(), "snapshot.0.snappy": snappyFile(plain)} {
		nodes := files{name: content}.tree(t)
		expectNodes(t, nodes, "/a")
		if n := len(nodes["/a"].Data); n != 200_000 {
			t.Errorf("%s: %d bytes of data", name, n)
		}
	}
}

func snappyFile(content []byte) []byte {
	file := append(bytes.Clone(snappyMagic), 0, 0, 0, 1, 0, 0, 0, 1)
	for len(content) > 0 {
		n := min(len(content), 32<<10)
		block := snappy.Encode(nil, content[:n])
		file = append(binary.BigEndian.AppendUint32(file, uint32(len(block))), block...)
		content = content[n:]
	}
	return file
}

// A server that dies while it writes leaves a part of a transaction, or of a snapshot.
func TestFilesOfAServerThatDied(t *testing.T) {
	whole := logFile(1, create("/a", 1), create("/b", 2))
	whole = whole[:len(whole)-100]
	for cut := range 30 {
		torn := append(whole[:len(whole)-1-cut:len(whole)-1-cut], make([]byte, 50)...)
		expectNodes(t, files{"snapshot.0": snapshot(), "log.1": torn}.tree(t), "/a")
		expectNodes(t, files{"snapshot.0": snapshot(), "log.1": whole[:len(whole)-1-cut]}.tree(t), "/a")
	}
	half := snapshot(stored{path: "/a", list: openList}, stored{path: "/b", list: openList})
	half = half[:len(half)/2]
	expectNodes(t, files{"snapshot.0": snapshot(), "log.1": whole, "snapshot.2": half}.tree(t), "/a", "/b")
	expectNodes(t, files{"snapshot.0": snapshot(), "log.1": whole, "log.3": nil}.tree(t), "/a", "/b")
}

func TestDamageIsNamed(t *testing.T) {
	log := logFile(1, create("/a", 1), create("/b", 2), create("/c", 3))
	flipped := bytes.Clone(log)
	flipped[60]++
	endless := bytes.Clone(log)
	endless[bytes.IndexByte(endless, recordEnd)]++
	zeroed := bytes.Clone(log)
	clear(zeroed[16:80])
	wrong := snapshot(stored{path: "/a", list: openList})
	wrong[len(wrong)-6]++
	for name, c := range map[string]struct {
		files files
		want  string
	}{
		"no snapshot":         {files{"log.2": log}, "no snapshot.* here"},
		"not a snapshot":      {files{"snapshot.0": log}, "snapshot.0: at byte 4: not a ZooKeeper snapshot"},
		"not a log":           {files{"snapshot.0": snapshot(), "log.1": snapshot()}, "log.1: at byte 4: not a ZooKeeper transaction log"},
		"a changed log":       {files{"snapshot.0": snapshot(), "log.1": flipped}, "log.1: the transaction at byte 16 has a wrong checksum"},
		"no end":              {files{"snapshot.0": snapshot(), "log.1": endless}, "log.1: the transaction at byte 16 has no end"},
		"a lost block":        {files{"snapshot.0": snapshot(), "log.1": zeroed}, "log.1: the transaction at byte 16 has no end"},
		"a changed snapshot":  {files{"snapshot.0": wrong}, "does not match computed checksum"},
		"a missing log":       {files{"snapshot.0": snapshot(), "log.1": log, "log.6": logFile(6, create("/d", 4))}, "the transactions from 0x4 to 0x5 are missing"},
		"logs that are gone":  {files{"snapshot.0": snapshot(), "snapshot.5": wrong, "log.4": log}, "snapshot.5: "},
		"an unknown list":     {files{"snapshot.0": snapshot(stored{path: "/a", list: 9})}, "the access control list of /a, number 9, is neither"},
		"a node twice":        {files{"snapshot.0": snapshot(stored{path: "/a"}, stored{path: "/a"})}, "duplicate node /a"},
		"a node without home": {files{"snapshot.0": snapshot(stored{path: "/a/b"})}, "the node /a/b comes before its parent"},
		"a new transaction":   {files{"snapshot.0": snapshot(), "log.1": logFile(1, change{op: 99})}, "log.1: the transaction at byte 16: unknown operation: 99"},
	} {
		if _, err := c.files.load(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// The log can have a directory of its own.
func TestTwoDirectories(t *testing.T) {
	data := fstest.MapFS{"snapshot.0": {Data: snapshot()}}
	logs := fstest.MapFS{"version-2/log.1": {Data: logFile(1, create("/a", 1))}}
	for _, dirs := range [][2]fs.FS{{data, logs}, {data, data}} {
		tree, err := Load(dirs[0], dirs[1])
		if err != nil {
			t.Fatal(err)
		}
		if want := map[bool]int{true: 2, false: 1}[dirs[1].(fstest.MapFS)["version-2/log.1"] != nil]; tree.Len() != want {
			t.Errorf("%d nodes, want %d", tree.Len(), want)
		}
	}
}

func TestClientNodesBelowZooKeeperAreListed(t *testing.T) {
	old := snapshot(stored{path: "/zookeeper/old", zxid: 1, list: openList}, stored{path: "/zookeeper/old/a", zxid: 2, list: openList},
		stored{path: "/zookeeper/gone", zxid: 3, list: openList})
	dir := fstest.MapFS{
		"snapshot.3": {Data: old},
		"log.4": {Data: logFile(4, remove("/zookeeper/gone"), create("/zookeeper/quotas", 1), create("/zookeeper/quotas/b", 1),
			create("/zookeeper/quota/app", 1), set("/zookeeper", "x", 1))},
	}
	tree, err := Load(dir, dir)
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for n := range tree.Reserved() {
		paths = append(paths, n.Path)
	}
	if got := strings.Join(paths, " "); got != "/zookeeper /zookeeper/old /zookeeper/old/a /zookeeper/quotas /zookeeper/quotas/b" || tree.Len() != 1 {
		t.Errorf("got %s and %d other nodes", got, tree.Len())
	}
	if f, err := Follow(dir, dir); err != nil || f.NodeCount() != 10 || len(f.Quotas()) != 2 {
		t.Errorf("got %+v, %v", f, err)
	}
}

func TestQuotasFollowTheLog(t *testing.T) {
	const limits = "/zookeeper/quota/%s/zookeeper_limits"
	kept, changed, deleted, created := fmt.Sprintf(limits, "a"), fmt.Sprintf(limits, "b"), fmt.Sprintf(limits, "c"), fmt.Sprintf(limits, "d")
	old := []byte("count=1,bytes=-1")
	dir := fstest.MapFS{
		"snapshot.3": {Data: snapshot(stored{path: kept, data: old}, stored{path: changed, data: old}, stored{path: deleted, data: old})},
		"log.4":      {Data: logFile(4, set(changed, "new", 1), remove(deleted), create(created, 1), set(created, "newer", 1))},
	}
	tree, err := Load(dir, dir)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string][]byte{quotaPath: nil, kept: old, changed: []byte("new"), created: []byte("newer")}
	if got := tree.Quotas(); !maps.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
}
