package deletions

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/btree"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// These bound a record to 3 MiB.
const (
	entriesMax     = 8192
	prefixBytesMax = 192
	longBytesMax   = 1 << 20 // total for prefixes above prefixBytesMax; see [Record.AddWhole]
)

// terminator ends the prefix for a single path. Paths cannot contain it, so that prefix matches no
// other path.
const terminator = "\x00"

// An Entry holds the zxids of the two newest transactions that deleted a path with the given
// prefix, or 0 if there are none. Previous is needed for a watch that resumes from before Newest.
// If Newest is still in the change history and Previous is older than the watch's revision, the
// watch has missed no deletion that the history has evicted.
type Entry struct {
	Prefix           string
	Newest, Previous znode.Zxid
}

// Fields is the number of values in an encoded [Entry].
const Fields = 3

// AppendTo appends the fields of e.
func (e Entry) AppendTo(b []byte) []byte {
	return wire.AppendUint(wire.AppendUint(wire.AppendBytes(b, []byte(e.Prefix)), uint64(e.Newest)), uint64(e.Previous))
}

// DecodeEntry is the inverse of [Entry.AppendTo].
func DecodeEntry(d *wire.Decoder) Entry {
	return Entry{string(d.Bytes()), znode.Zxid(d.Uint()), znode.Zxid(d.Uint())}
}

func (e Entry) hash() uint64 { return xxhash.Sum64(e.AppendTo(make([]byte, 0, 256))) }

func (e Entry) truncated() Entry {
	if len(e.Prefix) > prefixBytesMax {
		e.Prefix = strings.Clone(e.Prefix[:prefixBytesMax])
	}
	return e
}

func (e *Entry) absorb(other Entry) {
	e.Previous = max(e.Previous, other.Previous)
	if e.Newest != other.Newest {
		e.Previous = max(e.Previous, min(e.Newest, other.Newest))
	}
	e.Newest = max(e.Newest, other.Newest)
}

// A Record is a set of entries. The zero value is an empty record.
type Record struct {
	entries btree.Map[string, Entry] // keyed by prefix
	digest  uint64

	longBytes int // total length of the prefixes that exceed prefixBytesMax
}

// Digest returns a hash of the entries, which is 0 if there are none.
func (r *Record) Digest() uint64 { return r.digest }

// Entries returns a copy of the entries in the order of their prefixes.
func (r *Record) Entries() []Entry { return r.entries.Values() }

// Add records that transaction zxid has deleted the node at path.
func (r *Record) Add(path string, zxid znode.Zxid) {
	r.add(Entry{Prefix: path + terminator, Newest: zxid})
}

// AddWhole is like Add, but does not truncate a long path until newer paths need the space, so that
// [Record.At] can return it.
func (r *Record) AddWhole(path string, zxid znode.Zxid) {
	r.Put(Entry{Prefix: path + terminator, Newest: zxid})
	r.limit()
}

// AddMany records the deletions among the changes of transaction zxid, but only if there are more
// than 2,048, and reports whether it did. It merges them into fewer entries first, so that they do
// not displace the record's other entries.
func (r *Record) AddMany(changes []znode.Change, zxid znode.Zxid) bool {
	const many, merged = entriesMax / 4, entriesMax / 16
	if len(changes) <= many {
		return false
	}
	all := make([]Entry, 0, len(changes))
	for i := range changes {
		if changes[i].New == nil {
			all = append(all, Entry{Prefix: changes[i].Path + terminator, Newest: zxid})
		}
	}
	if len(all) <= many {
		return false
	}
	slices.SortFunc(all, func(a, b Entry) int { return strings.Compare(a.Prefix, b.Prefix) })
	var summary Record
	summary.putAtMost(merged, slices.Compact(all))
	for _, e := range summary.Entries() {
		r.add(e)
	}
	return true
}

// Forget marks the history of the subtree at root as unknown: the record then reports a possible
// deletion for every path in it, at every zxid up to now.
func (r *Record) Forget(root string, now znode.Zxid) {
	r.add(Entry{root + terminator, now, now})
	r.add(Entry{nodepath.Join(root, ""), now, now})
}

// add is like Put, but keeps the record within its bounds.
func (r *Record) add(e Entry) {
	r.Put(e.truncated())
	r.limit()
}

func (r *Record) limit() {
	if r.longBytes > longBytesMax {
		r.truncateOldest(longBytesMax / 2)
	}
	if r.entries.Len() >= entriesMax {
		r.shrink(entriesMax / 2)
	}
}

// truncateOldest truncates the oldest long prefixes until the remaining long ones total at most the
// given bytes.
func (r *Record) truncateOldest(bytes int) {
	all := r.Entries()
	slices.SortStableFunc(all, func(a, b Entry) int { return cmp.Compare(b.Newest, a.Newest) })
	*r = Record{}
	for _, e := range all {
		if r.longBytes+len(e.Prefix) > bytes {
			e = e.truncated()
		}
		r.Put(e)
	}
}

// Put adds an entry from a snapshot.
func (r *Record) Put(e Entry) {
	if old, replaced := r.entries.Set(e.Prefix, e); replaced {
		r.digest -= old.hash()
		e.absorb(old)
		r.entries.Set(e.Prefix, e)
	} else if len(e.Prefix) > prefixBytesMax {
		r.longBytes += len(e.Prefix)
	}
	r.digest += e.hash()
}

func (r *Record) shrink(limit int) {
	all := r.Entries()
	*r = Record{}
	r.putAtMost(limit, all)
}

// putAtMost adds up to limit entries that together cover all, which must be sorted.
func (r *Record) putAtMost(limit int, all []Entry) {
	if len(all) <= limit {
		for _, e := range all {
			r.Put(e)
		}
		return
	}
	prefix, branches := split(all)
	if len(branches) > limit {
		merged := Entry{Prefix: prefix}
		for _, e := range all {
			merged.absorb(e)
		}
		r.Put(merged.truncated())
		return
	}
	// Handle small branches first, so that their unused share goes to the larger ones.
	slices.SortStableFunc(branches, func(a, b []Entry) int { return len(a) - len(b) })
	end := r.entries.Len() + limit
	for i, branch := range branches {
		r.putAtMost((end-r.entries.Len())/(len(branches)-i), branch)
	}
}

// split returns the common prefix of two or more sorted entries, and groups them by the next byte.
func split(all []Entry) (prefix string, branches [][]Entry) {
	first, last, n := all[0].Prefix, all[len(all)-1].Prefix, 0
	for n < len(first) && first[n] == last[n] {
		n++
	}
	start := 0
	for i := 1; i < len(all); i++ {
		if before := all[i-1].Prefix; len(before) == n || before[n] != all[i].Prefix[n] {
			branches, start = append(branches, all[start:i]), i
		}
	}
	return first[:n], append(branches, all[start:])
}

// MayHold reports whether a path in [from, to) may have been deleted by a transaction in (after,
// until]. An empty to selects the single path from. MayHold decrements *budget for each entry that
// it visits, and returns true if the budget runs out.
func (r *Record) MayHold(from, to string, after, until znode.Zxid, budget *int) (found bool) {
	matches := func(e Entry) bool { return e.Previous > after || e.Newest > after && e.Newest <= until }
	for n := range min(len(from), prefixBytesMax+1) {
		if e, _ := r.entries.Get(from[:n]); matches(e) {
			return true
		}
	}
	if to == "" {
		to = from + terminator + terminator
	}
	r.entries.Ascend(from, func(prefix string, e Entry) bool {
		*budget--
		found = prefix < to && matches(e) || *budget < 0
		return prefix < to && !found
	})
	return found
}

// At returns the paths in [from, to) that were recorded for one transaction, in order. It returns
// false if the record is too imprecise for that. to and budget are as for [Record.MayHold].
func (r *Record) At(from, to string, zxid znode.Zxid, budget *int) (paths []string, known bool) {
	matches := func(e Entry) bool { return e.Previous >= zxid || e.Newest == zxid }
	for n := range min(len(from), prefixBytesMax+1) {
		if e, _ := r.entries.Get(from[:n]); matches(e) {
			return nil, false
		}
	}
	if to == "" {
		to = from + terminator + terminator
	}
	known = true
	r.entries.Ascend(from, func(prefix string, e Entry) bool {
		*budget--
		if prefix < to && matches(e) {
			path, exact := strings.CutSuffix(prefix, terminator)
			paths = append(paths, path)
			known = exact && e.Previous <= zxid
		}
		known = known && *budget >= 0
		return prefix < to && known
	})
	return paths, known
}
