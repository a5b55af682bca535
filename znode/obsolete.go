package znode

import "github.com/coxswain-io/coxswain/internal/schema/feature"

// Obsolete describes a write that [feature.Floor] accepts and [feature.Newest] rejects.
type Obsolete struct {
	What string // what the client did, without any path or name
	Path string
}

// TakeObsolete returns and forgets the latest obsolete write, even if its transaction failed later
// for another reason. The result is zero if there was none.
func (t *Tree) TakeObsolete() Obsolete {
	o := t.obsolete
	t.obsolete = Obsolete{}
	return o
}

// rejectSince returns err if change is in effect. Otherwise it records the write as obsolete, and
// returns nil.
func (t *Tree) rejectSince(txn *Txn, change feature.Level, what string, err *Error) *Error {
	if txn.Rules.Has(change) {
		return err
	}
	t.obsolete = Obsolete{what, err.Path}
	return nil
}
