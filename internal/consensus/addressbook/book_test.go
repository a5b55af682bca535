package addressbook

import (
	"errors"
	"maps"
	"testing"
)

func all(uint64, Entry) bool { return true }

func TestWhatABookLearnsFromOtherServers(t *testing.T) {
	known := Entry{Name: "a:1", Addr: "b:1", Moves: 2}
	for _, c := range []struct {
		what string
		from uint64
		said Entry
		want Entry
	}{
		{"a later move", 3, Entry{"a:1", "c:1", 3}, Entry{"a:1", "c:1", 3}},
		{"an earlier move", 3, Entry{"a:1", "c:1", 1}, known},
		{"another address after as many moves", 3, Entry{"a:1", "c:1", 2}, known},
		{"the same from the server itself", 1, Entry{"a:1", "c:1", 2}, Entry{"a:1", "c:1", 2}},
		{"another name, so another cluster", 1, Entry{"x:1", "c:1", 9}, known},
	} {
		b := New(map[uint64]Entry{1: known}, nil)
		if err := b.Learn(c.from, map[uint64]Entry{1: c.said}, all); err != nil {
			t.Fatal(err)
		}
		if got, _ := b.Entry(1); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.what, got, c.want)
		}
	}
}

func TestTwoServersMayTakeEachOthersAddress(t *testing.T) {
	b := New(Unmoved(map[uint64]string{1: "a:1", 2: "b:1", 3: "c:1"}), nil)
	if err := b.Change(func(entries map[uint64]Entry) {
		Move(entries, 1, "b:1")
		Move(entries, 2, "a:1")
	}); err != nil {
		t.Fatal(err)
	}
	want := map[uint64]string{1: "b:1", 2: "a:1", 3: "c:1", 4: "d:1"}
	if got := b.Addrs(map[uint64]string{1: "a:1", 2: "b:1", 3: "c:1", 4: "d:1"}); !maps.Equal(got, want) {
		t.Errorf("addresses %v, want %v", got, want)
	}
}

func TestOnlyChangesAreSavedAndOnlySavedOnesCount(t *testing.T) {
	saved, full := 0, errors.New("disk full")
	b := New(Unmoved(map[uint64]string{1: "a:1"}), func(entries map[uint64]Entry) error {
		saved++
		if entries[1].Addr == "full:1" {
			return full
		}
		return nil
	})
	for _, addr := range []string{"a:1", "b:1", "b:1"} {
		if err := b.Change(func(entries map[uint64]Entry) { Move(entries, 1, addr) }); err != nil {
			t.Fatal(err)
		}
	}
	err := b.Change(func(entries map[uint64]Entry) { Move(entries, 1, "full:1") })
	if got := b.Addr("a:1"); saved != 2 || err != full || got != "b:1" {
		t.Errorf("saved %d times, %v, address %s", saved, err, got)
	}
}

func TestOtherServersCannotFillABook(t *testing.T) {
	b := New(nil, nil)
	said := map[uint64]Entry{}
	for id := range uint64(2 * entriesMax) {
		said[id] = Entry{Name: "a:1", Addr: "a:1"}
	}
	if err := b.Learn(1, said, all); err != nil || len(b.Entries()) != entriesMax {
		t.Errorf("%d entries, %v", len(b.Entries()), err)
	}
}
