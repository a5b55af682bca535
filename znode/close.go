package znode

// CloseOwner deletes all ephemeral nodes of owner, whose session has ended, in bytewise
// order of their paths (rules S-6, S-7, M-7), and appends the changes. It cannot fail,
// because ephemeral nodes have no children.
func (t *Tree) CloseOwner(txn Txn, owner uint64, changes []Change) []Change {
	set := t.owners[owner]
	if set == nil {
		return changes
	}
	changes = t.unlink(&txn, changes, set.all()...)
	t.keep()
	return changes
}
