package datadir

import (
	"hash/adler32"
	"io"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
)

const (
	snapshotMagic = 0x5a4b534e // ZKSN
	formatVersion = 2

	openList = -1 // the ACL number that stands for [jute.OpenACL]

	// nodeFieldsBytes is the size of the fields that follow a node's data.
	nodeFieldsBytes = 8 + 4*8 + 3*4 + 2*8
)

var everybody = []jute.ACL{jute.OpenACL}

// readSnapshot reads an uncompressed snapshot.
func readSnapshot(in io.Reader) (*builder, error) {
	s := newStream(in, adler32.New())
	if s.int() != snapshotMagic || s.int() != formatVersion {
		s.fail("not a ZooKeeper snapshot")
	}
	s.long()
	b := newBuilder()
	for n := s.count(); n > 0 && s.err == nil; n-- {
		b.setSession(uint64(s.long()), s.int())
	}
	lists := readLists(s, b)
	for s.err == nil {
		path := string(s.value(nil))
		if path == "/" {
			break
		}
		b.readNode(s, path, lists)
	}
	sum := s.sum.Sum32()
	if want := s.long(); s.err == nil && want != int64(sum) {
		s.fail("stored checksum %x does not match computed checksum %x", want, sum)
	}
	if s.err == nil && b.nodes["/"] == nil {
		s.fail("the snapshot has no root")
	}
	return b, s.err
}

// readLists reads the ACL table, keyed by ACL number.
func readLists(s *stream, b *builder) map[int64][]jute.ACL {
	lists := map[int64][]jute.ACL{openList: everybody}
	for range s.count() {
		number := s.long()
		var acl []jute.ACL
		for range s.count() {
			acl = append(acl, jute.ACL{Perms: s.int(), Scheme: string(s.value(nil)), ID: string(s.value(nil))})
			if s.err != nil {
				return nil
			}
		}
		if s.err != nil {
			return nil
		}
		lists[number] = b.list(acl)
	}
	return lists
}

// readNode reads the fields that follow a node's path.
func (b *builder) readNode(s *stream, path string, lists map[int64][]jute.ACL) {
	data := s.value(nil)
	fields := s.next(nodeFieldsBytes)
	if fields == nil {
		return
	}
	if internal(path) && path != systemPath {
		b.own[path] = data
		return
	}
	d := jute.NewDecoder(fields)
	list := d.Long()
	n := &Node{
		Path: path, Data: data, Czxid: d.Zxid(), Mzxid: d.Zxid(), CtimeMS: d.Long(), MtimeMS: d.Long(),
		Version: d.Int(), Created: uint32(d.Int()), Aversion: d.Int(),
	}
	n.setOwner(uint64(d.Long()), b.sessions)
	n.Pzxid = d.Zxid()
	if path == systemPath {
		b.system = n
		b.setSystemData(data)
		return
	}
	b.expected = max(b.expected, n.Mzxid, n.Pzxid)
	if path == "" {
		n.Path = "/"
	} else if path[0] != '/' {
		s.fail("invalid node path %q", path)
		return
	}
	if b.nodes[n.Path] != nil {
		s.fail("duplicate node %s", n.Path)
		return
	}
	var parent *Node
	if n.Path != "/" && parentOf(path) != systemPath {
		parent = b.nodes[parentOf(path)]
		if parent == nil {
			s.fail("the node %s comes before its parent", path)
			return
		}
	}
	b.add(n, parent)
	var listed bool
	n.ACL, listed = lists[list]
	if !listed {
		b.unlisted[n] = list // the ACL was added during the snapshot and is in the log
	}
}
