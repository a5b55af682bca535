package watch

import "cmp"

// Terms are the limits under which an [Adder] adds watches.
type Terms struct {
	Group  *Group // may be nil
	Exempt bool   // exempt from [Table].Max and the group's limit

	// Charge replaces [Table].Charge for the additions. It may be nil.
	Charge func(bytes int) error
}

// An Adder adds watches to a table under given terms.
type Adder[W comparable] struct {
	table *Table[W]
	terms Terms
}

// Under returns an adder that adds watches to t under the given terms, instead of using t.GroupOf
// and t.Charge. t.Charge is still called when the watches are removed.
func (t *Table[W]) Under(terms Terms) Adder[W] { return Adder[W]{t, terms} }

// adderFor returns an adder that uses t.GroupOf and t.Charge for w's watches.
func (t *Table[W]) adderFor(w W) Adder[W] {
	var terms Terms
	if t.GroupOf != nil {
		terms.Group = t.GroupOf(w)
	}
	if t.Charge != nil {
		terms.Charge = func(bytes int) error { return t.Charge(w, bytes) }
	}
	return t.Under(terms)
}

// An Account counts one watcher's watches against the limits. The table keeps an account for each
// of its watchers. Callers create their own for watches that they store outside the table. The zero
// value is empty.
type Account struct {
	watches   int
	pathBytes int
	group     *Group
}

// Len returns the number of watches.
func (a *Account) Len() int { return a.watches }

// PathBytes returns the total size of their paths.
func (a *Account) PathBytes() int { return a.pathBytes }

// Admit counts one watch that is stored outside the table against the limits. It fails as
// [Table.Add] does if a limit is reached. memory is the total memory to charge for the account's
// watches, including this one.
func (a Adder[W]) Admit(account *Account, pathBytes, memory int) error {
	err := a.check(account, 1, pathBytes, memory)
	if err == nil {
		a.table.tally(account, 1, pathBytes)
	}
	return err
}

// Release undoes [Adder.Admit], except for the memory charge, which the caller must lower itself.
func (t *Table[W]) Release(account *Account, pathBytes int) { t.tally(account, -1, -pathBytes) }

// check returns an error if adding the given watches to account would exceed a limit. Otherwise it
// charges memory, the new total for the account. In either case it first moves account to the
// adder's group.
func (a Adder[W]) check(account *Account, watches, pathBytes, memory int) error {
	t, group := a.table, a.terms.Group
	account.group.add(-account.watches)
	group.add(account.watches)
	account.group = group

	limit := cmp.Or(t.PerWatcher, MaxPerWatcher)
	pathBytesMax := max(1, float64(limit)/MaxPerWatcher) * MaxPathBytesPerWatcher
	switch {
	case account.watches+watches > limit || float64(account.pathBytes+pathBytes) > pathBytesMax:
		return ErrTooMany
	case a.terms.Exempt:
	case group != nil && group.Max > 0 && group.count+int64(watches) > group.Max:
		return new(GroupFull(*group))
	case t.Max > 0 && t.count+watches > t.Max:
		return &Full{t.count, t.Max}
	}
	if a.terms.Charge == nil {
		return nil
	}
	return a.terms.Charge(memory)
}

// tally records that account has gained or lost watches.
func (t *Table[W]) tally(account *Account, watches, pathBytes int) {
	account.watches += watches
	account.pathBytes += pathBytes
	account.group.add(watches)
	t.count += watches
}
