package addressbook

import (
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
)

// entriesMax bounds a book, because peers can add entries. A cluster has only a few members.
const entriesMax = 256

// Entry is the address of one server.
type Entry struct {
	// Name is the raft address with which the server became a member. It never changes.
	Name string `json:"name"`
	// Addr is the server's current address.
	Addr string `json:"addr"`
	// Moves is how often Addr has changed.
	Moves uint64 `json:"moves,omitempty"`
}

// Unmoved returns entries for members that are still at their original addresses.
func Unmoved(members map[uint64]string) map[uint64]Entry {
	entries := make(map[uint64]Entry, len(members))
	for id, addr := range members {
		entries[id] = Entry{Name: addr, Addr: addr}
	}
	return entries
}

// Book maps server IDs to addresses. It is safe for concurrent use, and reads take no lock.
type Book struct {
	save    func(map[uint64]Entry) error // makes the entries durable
	mu      sync.Mutex                   // held while the book changes
	current atomic.Pointer[content]
}

// content is an immutable version of a book.
type content struct {
	entries map[uint64]Entry
	addrs   map[string]string // current address by name
}

// New returns a book with the given entries. save, if not nil, is called sequentially to persist
// each change.
func New(entries map[uint64]Entry, save func(map[uint64]Entry) error) *Book {
	if save == nil {
		save = func(map[uint64]Entry) error { return nil }
	}
	b := &Book{save: save}
	b.set(maps.Clone(entries))
	return b
}

func (b *Book) set(entries map[uint64]Entry) {
	c := &content{entries: entries, addrs: make(map[string]string, len(entries))}
	for _, e := range entries {
		c.addrs[e.Name] = e.Addr
	}
	b.current.Store(c)
}

// Entry returns the entry of a server.
func (b *Book) Entry(id uint64) (Entry, bool) {
	e, ok := b.current.Load().entries[id]
	return e, ok
}

// Entries returns all entries. They must not be changed.
func (b *Book) Entries() map[uint64]Entry { return b.current.Load().entries }

// Addr returns the current address of the named server, or name if the book has no entry for it.
func (b *Book) Addr(name string) string {
	if addr, ok := b.current.Load().addrs[name]; ok {
		return addr
	}
	return name
}

// Addrs returns the current addresses of members that are given by their names.
func (b *Book) Addrs(members map[uint64]string) map[uint64]string {
	if members == nil {
		return nil
	}
	addrs := make(map[uint64]string, len(members))
	for id, name := range members {
		addrs[id] = b.Addr(name)
	}
	return addrs
}

// Change applies edit to a copy of the entries, and saves the result if it differs.
func (b *Book) Change(edit func(entries map[uint64]Entry)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.current.Load().entries
	after := maps.Clone(before)
	if after == nil {
		after = map[uint64]Entry{}
	}
	edit(after)
	if maps.Equal(before, after) {
		return nil
	}
	if err := b.save(after); err != nil {
		return err
	}
	b.set(after)
	return nil
}

// Learn merges the entries that the server with ID from has reported (said) into the book. It
// adopts each entry that is newer than the book's and for which take returns true.
func (b *Book) Learn(from uint64, said map[uint64]Entry, take func(id uint64, e Entry) bool) error {
	news := func(entries map[uint64]Entry) map[uint64]Entry {
		found := map[uint64]Entry{}
		for id, e := range said {
			known, ok := entries[id]
			// Two different entries with the same move count come from conflicting moves. In that
			// case, trust the moved server's report about itself.
			newer := !ok || e.Moves > known.Moves || e.Moves == known.Moves && e != known && id == from
			if newer && (!ok || e.Name == known.Name) && take(id, e) {
				found[id] = e
			}
		}
		return found
	}
	if len(news(b.Entries())) == 0 {
		return nil
	}
	return b.Change(func(entries map[uint64]Entry) {
		for id, e := range news(entries) {
			if _, ok := entries[id]; ok || len(entries) < entriesMax {
				entries[id] = e
			}
		}
	})
}

// Move records a new address for a server in entries.
func Move(entries map[uint64]Entry, id uint64, addr string) {
	if e := entries[id]; e.Addr != addr {
		entries[id] = Entry{Name: e.Name, Addr: addr, Moves: e.Moves + 1}
	}
}

// Marshal returns entries as JSON.
func Marshal(entries map[uint64]Entry) []byte {
	text, err := json.Marshal(entries)
	if err != nil {
		panic(err) // these field types always marshal
	}
	return text
}

// Decode is the inverse of [Marshal]. It returns an error if an address is invalid; see [Check].
func Decode(b []byte) (map[uint64]Entry, error) {
	var entries map[uint64]Entry
	if err := json.Unmarshal(b, &entries); err != nil {
		return nil, fmt.Errorf("malformed server addresses: %w", err)
	}
	return entries, Check(entries)
}

// Check returns an error unless all names and addresses are valid Raft addresses.
func Check(entries map[uint64]Entry) error {
	for id, e := range entries {
		if !raftaddr.Valid(e.Name) || !raftaddr.Valid(e.Addr) {
			return fmt.Errorf("invalid address for server %d: %.100q (originally %.100q)", id, e.Addr, e.Name)
		}
	}
	return nil
}
