package datadir

import (
	"bufio"
	"hash/adler32"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

const readPermission = 1

// systemNodes are ZooKeeper's own nodes, which are added to every snapshot. Its getConfig call
// fails if /zookeeper/config is missing.
var systemNodes = []*Node{
	{Path: systemPath, Data: []byte{}, ACL: everybody},
	{Path: quotaPath, Data: []byte{}, ACL: everybody},
	{Path: configPath, Data: []byte{}, ACL: []jute.ACL{{Perms: readPermission, Scheme: jute.OpenACL.Scheme, ID: jute.OpenACL.ID}}},
}

// WriteSnapshot writes a snapshot from which ZooKeeper can start without a log. sessions holds
// timeouts in milliseconds. nodes is iterated twice; it must yield the root, parents before their
// children, and nothing in /zookeeper.
func WriteSnapshot(w io.Writer, sessions map[uint64]int32, nodes iter.Seq[*Node]) error {
	const noDatabaseID = -1
	b := jute.AppendLong(jute.AppendInt(jute.AppendInt(nil, snapshotMagic), formatVersion), noDatabaseID)
	b = jute.AppendCount(b, len(sessions))
	for _, id := range slices.Sorted(maps.Keys(sessions)) {
		b = jute.AppendInt(jute.AppendLong(b, int64(id)), sessions[id])
	}
	groups, acls := []iter.Seq[*Node]{nodes, slices.Values(systemNodes)}, aclTable{numbers: map[string]int64{}}
	for _, group := range groups {
		for n := range group {
			acls.number(n.ACL)
		}
	}
	sum := adler32.New()
	out := bufio.NewWriterSize(io.MultiWriter(w, sum), bufferBytes) // Flush returns any write error
	out.Write(append(jute.AppendCount(b, len(acls.numbers)), acls.encoded...))
	for _, group := range groups {
		for n := range group {
			b = n.appendTo(b[:0], acls.number(n.ACL))
			out.Write(b)
		}
	}
	out.Write(jute.AppendString(b[:0], "/"))
	if err := out.Flush(); err != nil {
		return err
	}
	_, err := w.Write(jute.AppendString(jute.AppendLong(b[:0], int64(sum.Sum32())), "/"))
	return err
}

// aclTable numbers the distinct ACLs of a snapshot.
type aclTable struct {
	numbers      map[string]int64
	encoded, key []byte
}

func (t *aclTable) number(acl []jute.ACL) int64 {
	t.key = jute.AppendACLs(t.key[:0], acl)
	number, known := t.numbers[string(t.key)]
	if !known {
		number = int64(len(t.numbers) + 1)
		t.numbers[string(t.key)] = number
		t.encoded = append(jute.AppendLong(t.encoded, number), t.key...)
	}
	return number
}

func (n *Node) appendTo(b []byte, acl int64) []byte {
	b = jute.AppendBuffer(jute.AppendString(b, strings.TrimSuffix(n.Path, "/")), n.Data)
	for _, field := range []int64{acl, int64(n.Czxid), int64(n.Mzxid), n.CtimeMS, n.MtimeMS} {
		b = jute.AppendLong(b, field)
	}
	return jute.AppendZxid(n.appendVersionsAndOwner(b), n.Pzxid)
}

func (n *Node) appendVersionsAndOwner(b []byte) []byte {
	for _, field := range []int32{n.Version, int32(n.Created), n.Aversion} {
		b = jute.AppendInt(b, field)
	}
	owner := n.Owner
	switch n.Kind {
	case znode.Container:
		owner = containerOwner
	case znode.TTL:
		owner = ttlOwner<<40 | uint64(n.TTLMS)
	}
	return jute.AppendLong(b, int64(owner))
}
