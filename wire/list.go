package wire

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// Entry is one node in a list.
type Entry struct {
	Name string      // name for Children, path for List
	Stat znode.Stat  // zero unless requested
	Data []byte      // a copy; nil unless requested
	Null bool        // List with ACLs only: the data is null rather than empty
	ACL  access.List // List only; nil if not requested or the node has none
}

// BeginChildrenResult starts a Children result. The caller appends the entries, all with
// [AppendEntry] or all with [AppendNodeEntry], and then calls [EndChildrenResult].
func BeginChildrenResult(dst []byte) ([]byte, ListMark) {
	return BeginList(AppendArray(dst, 3))
}

// EndChildrenResult finishes a Children result of n entries. more reports whether further children
// remain, and stat is the parent's stat.
func EndChildrenResult(dst []byte, mark ListMark, n int, more bool, stat *znode.Stat) []byte {
	dst = EndList(dst, mark, n)
	dst = AppendBool(dst, more)
	return AppendStat(dst, stat)
}

// BeginListResult starts a List result. The caller appends entries as for a Children result and
// then calls [EndListResult].
func BeginListResult(dst []byte) ([]byte, ListMark) { return BeginChildrenResult(dst) }

// EndListResult finishes a List result of n entries that shows the tree at zxid asOf.
func EndListResult(dst []byte, mark ListMark, n int, more bool, asOf znode.Zxid) []byte {
	dst = EndList(dst, mark, n)
	dst = AppendBool(dst, more)
	return AppendUint(dst, uint64(asOf))
}

// AppendEntry appends an entry that holds only a name or, in a List result, a path.
func AppendEntry(dst []byte, name string) []byte { return AppendString(dst, name) }

// AppendNodeEntry appends an entry that optionally includes the node's stat and data.
func AppendNodeEntry(dst []byte, name string, n *znode.Node, withStat, withData bool) []byte {
	dst = AppendArray(dst, optional(2, 1, withData))
	dst = AppendString(dst, name)
	if withStat {
		stat := n.Stat()
		dst = AppendStat(dst, &stat)
	} else {
		dst = AppendNil(dst)
	}
	if withData {
		dst = AppendBytes(dst, n.Data())
	}
	return dst
}

// AppendNodeEntryACL appends a List entry with the node's stat, data and ACL. l is the ACL as the
// reader is allowed to see it.
func AppendNodeEntryACL(dst []byte, path string, n *znode.Node, l access.List) []byte {
	stat := n.Stat()
	dst = AppendStat(AppendString(AppendArray(dst, 4), path), &stat)
	return AppendACL(appendData(dst, n.Data(), n.Null()), l)
}

// SessionEntry is one session in a list of sessions.
type SessionEntry struct {
	ID         session.ID
	Name       string         // supplied by the client
	Server     session.Server // current or most recent server
	Attached   bool
	TimeoutMS  int64
	LeftMS     int64 // cluster clock time until expiry; 0 while attached
	Ephemerals int64
	LastSeq    session.Seq // sequence number of the latest write
	User       string      // empty if anonymous
	Namespace  string      // the user's home namespace, if any
}

const sessionEntryFields = 8

// BeginSessionsResult starts a Sessions result. The caller appends entries with
// [AppendSessionEntry] and then calls [EndSessionsResult].
func BeginSessionsResult(dst []byte) ([]byte, ListMark) { return BeginEphemeralsResult(dst) }

// AppendSessionEntry appends one session to a Sessions result.
func AppendSessionEntry(dst []byte, e *SessionEntry) []byte {
	dst = AppendArray(dst, optional(sessionEntryFields, 2, e.User != ""))
	dst = AppendUint(dst, uint64(e.ID))
	dst = AppendString(dst, cut(e.Name, NameBytesMax))
	dst = AppendUint(dst, uint64(e.Server))
	dst = AppendBool(dst, e.Attached)
	dst = AppendInt(dst, e.TimeoutMS)
	dst = AppendInt(dst, e.LeftMS)
	dst = AppendInt(dst, e.Ephemerals)
	dst = AppendUint(dst, uint64(e.LastSeq))
	if e.User != "" {
		dst = AppendString(AppendString(dst, e.User), e.Namespace)
	}
	return dst
}

// EndSessionsResult ends a Sessions result of n entries.
func EndSessionsResult(dst []byte, mark ListMark, n int, more bool) []byte {
	return EndEphemeralsResult(dst, mark, n, more)
}

// BeginEphemeralsResult starts an Ephemerals result. The caller appends paths with [AppendString]
// and then calls [EndEphemeralsResult].
func BeginEphemeralsResult(dst []byte) ([]byte, ListMark) {
	return BeginList(AppendArray(dst, 2))
}

// EndEphemeralsResult ends an Ephemerals result of n paths.
func EndEphemeralsResult(dst []byte, mark ListMark, n int, more bool) []byte {
	return AppendBool(EndList(dst, mark, n), more)
}

// DecodeChildren decodes a Children result and calls visit for each child. more reports whether
// further children remain, and stat is the parent's stat.
func DecodeChildren(result []byte, visit func(Entry)) (more bool, stat znode.Stat, err error) {
	return decodeChildren(result, func(d *Decoder) { decodeList(d, decodeEntry, visit) })
}

// DecodeChildNames is like [DecodeChildren] but returns only the names. They share one copy of the
// result, which stays in memory as long as any of them is referenced.
func DecodeChildNames(result []byte) (names []string, more bool, stat znode.Stat, err error) {
	return AppendChildNames(nil, result)
}

// AppendChildNames is like [DecodeChildNames], but appends to the names of earlier pages.
func AppendChildNames(names []string, result []byte) (_ []string, more bool, stat znode.Stat, err error) {
	more, stat, err = decodeChildren(result, func(d *Decoder) { names = decodeNames(d, string(result), names) })
	return names, more, stat, err
}

// decodeChildren decodes a Children result, calling list to decode the entries.
func decodeChildren(result []byte, list func(*Decoder)) (more bool, stat znode.Stat, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		list(&d)
	}
	if f.Next() {
		more = d.Bool()
	}
	if f.Next() {
		stat = d.Stat()
	}
	f.End()
	return more, stat, d.End()
}

// DecodeList decodes a List result and calls visit for each node. more reports whether further
// nodes remain. asOf is the page's zxid, to be passed when requesting later pages.
func DecodeList(result []byte, visit func(Entry)) (more bool, asOf znode.Zxid, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		decodeList(&d, decodeEntry, visit)
	}
	if f.Next() {
		more = d.Bool()
	}
	if f.Next() {
		asOf = znode.Zxid(d.Uint())
	}
	f.End()
	return more, asOf, d.End()
}

// decodeNames reads a list of entries, stopping at the first error, and appends their names as
// substrings of all, which must equal d's input.
func decodeNames(d *Decoder, all string, names []string) []string {
	n := d.Array(0, listLengthMax)
	names = slices.Grow(names, min(n, d.left()/4)) // n is untrusted
	for range n {
		var more Fields // fields after the name
		if d.arrayNext() {
			more = d.Fields(1)
			more.Next()
		}
		name := d.StringBytes()
		if d.err != nil {
			break
		}
		names = append(names, all[d.off-len(name):d.off])
		more.End()
	}
	return names
}

// decodeEntry reads a name, or a name with a stat and data.
func decodeEntry(d *Decoder) (e Entry) {
	if !d.arrayNext() {
		e.Name = d.String()
		return e
	}
	f := d.Fields(1)
	if f.Next() {
		e.Name = d.String()
	}
	if f.Next() {
		e.Stat = d.Stat()
	}
	if f.Next() {
		e.Null = d.Nil()
		if !e.Null {
			e.Data = d.BytesCopy()
		}
	}
	if f.Next() {
		e.ACL = d.ACL()
	}
	f.End()
	return e
}

// DecodeSessions decodes a Sessions result and calls visit for each session.
func DecodeSessions(result []byte, visit func(SessionEntry)) (more bool, err error) {
	return decodePage(result, decodeSessionEntry, visit)
}

func decodeSessionEntry(d *Decoder) (e SessionEntry) {
	f := d.Fields(1)
	if f.Next() {
		e.ID = session.ID(d.Uint())
	}
	if f.Next() {
		e.Name = d.String()
	}
	if f.Next() {
		e.Server = session.Server(d.Uint())
	}
	if f.Next() {
		e.Attached = d.Bool()
	}
	f.ints(&e.TimeoutMS, &e.LeftMS, &e.Ephemerals)
	if f.Next() {
		e.LastSeq = session.Seq(d.Uint())
	}
	if f.Next() {
		e.User = d.String()
	}
	if f.Next() {
		e.Namespace = d.String()
	}
	f.End()
	return e
}

// DecodeEphemerals decodes an Ephemerals result and calls visit for each path.
func DecodeEphemerals(result []byte, visit func(path string)) (more bool, err error) {
	return decodePage(result, (*Decoder).String, visit)
}

// decodePage decodes a [list, more] result and calls visit for each element.
func decodePage[T any](result []byte, one func(*Decoder) T, visit func(T)) (more bool, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		decodeList(&d, one, visit)
	}
	if f.Next() {
		more = d.Bool()
	}
	f.End()
	return more, d.End()
}

// decodeList calls visit for each element of a list, stopping at the first error.
func decodeList[T any](d *Decoder, one func(*Decoder) T, visit func(T)) {
	for range d.Array(0, listLengthMax) {
		element := one(d)
		if d.Err() != nil {
			return
		}
		visit(element)
	}
}
