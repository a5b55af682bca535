package batchdelete

import (
	"errors"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
)

// PageSize is a number of children that one transaction can delete, with room for a guard.
const PageSize = wire.OpsMax / 2

// A Deletion deletes one subtree through the caller's requests.
type Deletion struct {
	// Children returns the names in the first page of a node's children, read linearizably.
	Children func(path string) ([]string, error)
	// DeleteTrees deletes subtrees in one transaction, and returns the number of nodes.
	DeleteTrees func(paths []string) (int64, error)

	Deleted int64 // nodes deleted so far
}

// Run deletes the subtree at path, atomically if it fits in one transaction.
func (d *Deletion) Run(path string) error {
	if err := d.commit(path); !errors.Is(err, wire.CodeTooMany) {
		return err
	}
	return d.InBatches(path)
}

// InBatches deletes path's children a page at a time, and then path. It needs no cursor, because the
// remaining children start at the first page again. Nodes that others delete meanwhile are skipped.
func (d *Deletion) InBatches(path string) error {
	for {
		children, err := d.Children(path)
		if err != nil {
			return ignoreAbsence(err)
		}
		if len(children) == 0 {
			return ignoreAbsence(d.commit(path))
		}
		for i, name := range children {
			children[i] = nodepath.Join(path, name)
		}
		if err := d.deleteSiblings(children); err != nil {
			return err
		}
	}
}

// deleteSiblings deletes subtrees, halving the list until each part fits in a transaction.
func (d *Deletion) deleteSiblings(paths []string) error {
	err := d.commit(paths...)
	tooMany := errors.Is(err, wire.CodeTooMany)
	switch {
	case len(paths) == 1 && tooMany:
		return d.InBatches(paths[0])
	case len(paths) == 1:
		return ignoreAbsence(err)
	case !tooMany && !errors.Is(err, wire.CodeTooLarge) && !errors.Is(err, wire.CodeNoNode):
		return err
	}
	if err := d.deleteSiblings(paths[:len(paths)/2]); err != nil {
		return err
	}
	return d.deleteSiblings(paths[len(paths)/2:])
}

func (d *Deletion) commit(paths ...string) error {
	n, err := d.DeleteTrees(paths)
	d.Deleted += n
	return err
}

func ignoreAbsence(err error) error {
	if errors.Is(err, wire.CodeNoNode) {
		return nil
	}
	return err
}
