package datadir

import (
	"hash/adler32"
	"testing"
	"testing/fstest"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
)

const someSession = 0x1000000000000aa

// stored is a node of a snapshot, as doc.go describes it.
type stored struct {
	path    string
	data    []byte
	list    int64
	zxid    int64 // czxid, mzxid and pzxid
	created int32
	owner   uint64
}

// snapshot returns a file with these nodes behind the root. List 1 is that of readers.
func snapshot(nodes ...stored) []byte {
	b := jute.AppendLong(jute.AppendInt(jute.AppendInt(nil, snapshotMagic), formatVersion), 0)
	b = jute.AppendInt(jute.AppendLong(jute.AppendCount(b, 1), someSession), 30_000)
	b = jute.AppendACLs(jute.AppendLong(jute.AppendCount(b, 1), 1), readers)
	for _, n := range append([]stored{{list: openList}}, nodes...) {
		b = jute.AppendLong(jute.AppendBuffer(jute.AppendString(b, n.path), n.data), n.list)
		b = jute.AppendLong(jute.AppendLong(jute.AppendLong(jute.AppendLong(b, n.zxid), n.zxid), 0), 0)
		b = jute.AppendInt(jute.AppendInt(jute.AppendInt(b, 0), n.created), 0)
		b = jute.AppendLong(jute.AppendLong(b, int64(n.owner)), n.zxid)
	}
	return seal(b)
}

// seal appends the end of a snapshot.
func seal(b []byte) []byte {
	b = jute.AppendString(b, "/")
	return jute.AppendString(jute.AppendLong(b, int64(adler32.Checksum(b))), "/")
}

var readers = []jute.ACL{{Perms: 1, Scheme: "world", ID: "anyone"}}

// change is the type and the body of a transaction.
type change struct {
	op   jute.Op
	body []byte
}

func create(path string, parentCreated int32) change {
	return change{jute.OpCreate, jute.AppendInt(jute.AppendBool(createHead(path), false), parentCreated)}
}

func createEphemeral(path string, parentCreated int32) change {
	return change{jute.OpCreate, jute.AppendInt(jute.AppendBool(createHead(path), true), parentCreated)}
}

func createContainer(path string, parentCreated int32) change {
	return change{jute.OpCreateContainer, jute.AppendInt(createHead(path), parentCreated)}
}

func createTTL(path string, parentCreated int32, ttlMS int64) change {
	return change{jute.OpCreateTTL, jute.AppendLong(jute.AppendInt(createHead(path), parentCreated), ttlMS)}
}

func createHead(path string) []byte {
	return jute.AppendACLs(jute.AppendBuffer(jute.AppendString(nil, path), nil), readers)
}

func remove(path string) change { return change{jute.OpDelete, jute.AppendString(nil, path)} }

func set(path, data string, version int32) change {
	return change{jute.OpSetData, jute.AppendInt(jute.AppendString(jute.AppendString(nil, path), data), version)}
}

func closeSession(paths ...string) change {
	return change{jute.OpCloseSession, jute.AppendStrings(nil, paths)}
}

func failure() change { return change{jute.OpError, jute.AppendInt(nil, int32(jute.CodeNoNode))} }

func multi(parts ...change) change {
	b := jute.AppendCount(nil, len(parts))
	for _, p := range parts {
		b = jute.AppendBuffer(jute.AppendInt(b, int32(p.op)), p.body)
	}
	return change{jute.OpMulti, b}
}

// logFile returns a log with these transactions, the first of them with the zxid first, all of someSession.
func logFile(first int64, changes ...change) []byte {
	b := jute.AppendLong(jute.AppendInt(jute.AppendInt(nil, logMagic), formatVersion), 0)
	for i, c := range changes {
		record := jute.AppendLong(jute.AppendInt(jute.AppendLong(nil, someSession), 0), first+int64(i))
		record = append(jute.AppendInt(jute.AppendLong(record, 0), int32(c.op)), c.body...)
		b = append(jute.AppendBuffer(jute.AppendLong(b, int64(adler32.Checksum(record))), record), recordEnd)
	}
	return append(b, make([]byte, 100)...)
}

type files map[string][]byte

func (f files) load() (*Tree, error) {
	dir := fstest.MapFS{}
	for name, content := range f {
		dir[versionDir+"/"+name] = &fstest.MapFile{Data: content}
	}
	return Load(dir, dir)
}

// tree loads the files, and returns the nodes by path.
func (f files) tree(t *testing.T) map[string]*Node {
	t.Helper()
	tree, err := f.load()
	if err != nil {
		t.Fatal(err)
	}
	nodes := map[string]*Node{}
	for n := range tree.Nodes() {
		nodes[n.Path] = n
	}
	return nodes
}

func expectNodes(t *testing.T, nodes map[string]*Node, paths ...string) {
	t.Helper()
	for _, path := range append(paths, "/") {
		if nodes[path] == nil {
			t.Errorf("%s is missing", path)
		}
	}
	for path, n := range nodes {
		children := 0
		for other := range nodes {
			if other != "/" && parentOf(other) == path {
				children++
			}
		}
		if n.NumChildren != children {
			t.Errorf("%s says that it has %d children, and has %d", path, n.NumChildren, children)
		}
	}
	if len(nodes) != len(paths)+1 {
		t.Errorf("%d nodes, want %v and the root", len(nodes), paths)
	}
}
