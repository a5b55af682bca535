package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	logMagic = 0x5a4b4c47 // ZKLG

	recordEnd = 'B'
)

// Transaction types that are not client requests.
const (
	opCreateSession   jute.Op = -10
	opDeleteContainer jute.Op = 20
)

// transaction is the header common to all log records.
type transaction struct {
	session uint64
	zxid    znode.Zxid
	timeMS  int64
}

// applyLog applies the log's transactions after b.zxid.
func (b *builder) applyLog(in io.Reader) error {
	b.offset = 0
	return b.resumeLog(in, false)
}

// resumeLog is like applyLog, but starts at b.offset. If growing is set, the server is still
// writing the log, which may therefore end in a partly written record.
func (b *builder) resumeLog(in io.Reader, growing bool) error {
	s := newStream(in, nil)
	s.off = b.offset
	if s.off == 0 {
		if s.int() != logMagic || s.int() != formatVersion {
			s.fail("not a ZooKeeper transaction log")
		}
		s.long()
	} else if err := seek(in, s.off); err != nil {
		return err
	}
	record := make([]byte, 0, 4<<10)
	at := s.off
	for s.err == nil {
		at, b.offset = s.off, s.off
		sum := s.long()
		record = s.value(record)
		end := s.next(1)
		if end == nil {
			break
		}
		if end[0] != recordEnd || len(record) == 0 {
			b.padded = growing || s.zerosOnly()
			if b.padded {
				return nil // end of log, or a torn write that was never acknowledged
			}
			return fmt.Errorf("the transaction at byte %d has no end marker", at)
		}
		if int64(adler32.Checksum(record)) != sum {
			if growing {
				return nil
			}
			return fmt.Errorf("the transaction at byte %d has a wrong checksum", at)
		}
		if err := b.applyRecord(record); err != nil {
			return fmt.Errorf("the transaction at byte %d: %w", at, err)
		}
	}
	if errors.Is(s.err, io.ErrUnexpectedEOF) {
		if !growing && (s.off > at || s.in.Buffered() > 0) {
			b.suspect("%s is truncated in the transaction at byte %d", b.lastLog.name, at)
		}
		return nil
	}
	return s.err
}

// applyRecord applies one transaction, unless the snapshot was taken after it.
func (b *builder) applyRecord(record []byte) error {
	d := jute.NewDecoder(record)
	var t transaction
	t.session = uint64(d.Long())
	d.Int()
	t.zxid, t.timeMS = d.Zxid(), d.Long()
	op := jute.Op(d.Int())
	b.last = t
	if d.Err() != nil || t.zxid <= b.zxid {
		return d.Err()
	}
	if t.zxid != b.zxid+1 && counter(t.zxid) != 1 {
		b.suspect("the transactions between %v and %v in %s are missing", b.zxid, t.zxid, b.lastLog.name)
	}
	if err := b.apply(t, op, &d); err != nil {
		return err
	}
	b.zxid = t.zxid
	b.readDigest(&d)
	return nil
}

// apply applies a transaction or one part of a multi, reading its body from d.
func (b *builder) apply(t transaction, op jute.Op, d *jute.Decoder) error {
	peek := *d
	if path := peek.String(); op != jute.OpMulti && (path == systemPath || parentOf(path) == systemPath) {
		b.system = nil
	}
	switch op {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		return b.applyCreate(t, op, d)
	case jute.OpDelete, opDeleteContainer:
		if path := d.String(); d.Err() == nil {
			b.remove(path, t.zxid)
		}
	case jute.OpSetData:
		path, data, version := d.String(), d.Buffer(), d.Int()
		if path == systemPath {
			b.setSystemData(data)
		} else if _, own := b.own[path]; own {
			b.own[strings.Clone(path)] = bytes.Clone(data)
		} else if n := b.get(path); n != nil && d.Err() == nil {
			b.touch(n.Path)
			n.Data, n.Version, n.Mzxid, n.MtimeMS = bytes.Clone(data), version, t.zxid, t.timeMS
		}
	case jute.OpSetACL:
		path, acl, version := d.String(), d.ACLs(nil), d.Int()
		if n := b.get(path); n != nil && d.Err() == nil {
			b.touch(n.Path)
			n.ACL, n.Aversion = b.list(acl), version
			delete(b.unlisted, n)
		}
	case jute.OpCloseSession:
		// Delete the listed ephemeral nodes. A fuzzy snapshot may lack one, or contain a newer node
		// at the same path, which a later transaction then creates again. Old servers logged no
		// paths, so the list may fail to decode.
		if paths := d.Strings(nil); d.Err() == nil {
			for _, path := range paths {
				b.remove(path, t.zxid)
			}
		}
		for path := range b.ephemerals[t.session] {
			b.remove(path, t.zxid)
		}
		delete(b.ephemerals, t.session)
		b.setSession(t.session, 0)
		return nil
	case jute.OpMulti:
		return b.applyMulti(t, d)
	case opCreateSession:
		b.setSession(t.session, d.Int())
	case jute.OpError:
		d.Int() // the error code
	case jute.OpReconfig:
		b.reconfigured = true
	case jute.OpCheck:
	default:
		return &jute.UnknownOp{Op: op, Part: -1}
	}
	return d.Err()
}

func (b *builder) applyCreate(t transaction, op jute.Op, d *jute.Decoder) error {
	n := &Node{Path: d.String(), Data: d.Buffer(), Czxid: t.zxid, Mzxid: t.zxid, Pzxid: t.zxid, CtimeMS: t.timeMS, MtimeMS: t.timeMS}
	acl := d.ACLs(nil)
	switch op {
	case jute.OpCreateContainer:
		n.Kind = znode.Container
	case jute.OpCreateTTL:
		n.Kind = znode.TTL
	default:
		if d.Bool() {
			n.Kind, n.Owner = znode.Ephemeral, t.session
		}
	}
	created := int32(-1)
	if op != jute.OpCreate || len(d.Rest()) > 0 { // early releases did not write this field
		created = d.Int()
	}
	if op == jute.OpCreateTTL {
		n.TTLMS = d.Long()
	}
	var parent *Node
	switch {
	case d.Err() != nil || !strings.HasPrefix(n.Path, "/") || n.Path == "/" || n.Path == systemPath:
		return d.Err()
	case internal(n.Path):
		b.own[strings.Clone(n.Path)] = bytes.Clone(n.Data)
		return nil
	case parentOf(n.Path) != systemPath:
		parent = b.get(parentOf(n.Path))
		if parent == nil {
			return nil // the snapshot was taken after the parent was deleted
		}
		b.touch(parent.Path)
		if created == -1 { // servers before 3.4
			created = int32(parent.Created) + 1
		}
		if created := uint32(created); created > parent.Created {
			parent.Created, parent.Pzxid = created, max(parent.Pzxid, t.zxid)
		}
	}
	if known := b.get(n.Path); known != nil { // already in the snapshot
		if _, ok := b.unlisted[known]; ok {
			known.ACL = b.list(acl)
			delete(b.unlisted, known)
		}
		return nil
	}
	n.Path, n.Data, n.ACL = strings.Clone(n.Path), bytes.Clone(n.Data), b.list(acl)
	b.touch(n.Path)
	b.add(n, parent)
	return nil
}

// applyMulti applies all parts of a multi, or none if it failed. It checks for an error part first,
// because the log of a failed multi also contains the parts that would have succeeded.
func (b *builder) applyMulti(t transaction, d *jute.Decoder) error {
	parts := *d
	failed := false
	for range d.Count(8) {
		failed = jute.Op(d.Int()) == jute.OpError || failed
		d.Buffer()
	}
	if d.Err() != nil || failed {
		return d.Err()
	}
	for range parts.Count(8) {
		op := jute.Op(parts.Int())
		if op == jute.OpMulti {
			return &jute.UnknownOp{Op: op, Part: 0}
		}
		body := jute.NewDecoder(parts.Buffer())
		if err := b.apply(t, op, &body); err != nil {
			return err
		}
	}
	return nil
}
