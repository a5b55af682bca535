package recipes

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
)

// Delete removes the value, its history and its schema, or returns [ErrNoVersion] if none exists.
// If the node has other children, such as nested configs, they are kept and the node is emptied
// instead. [IfCurrent] applies as in [Config.Set].
//
// A history of the default length is deleted atomically with the value. A much longer history is
// deleted in several transactions, oldest versions first, so a Delete that fails may already have
// removed some versions.
func (cf *Config[T]) Delete(ctx context.Context, options ...ConfigSetOption) error {
	return failed("delete", cf.path, cf.delete(ctx, configChangeOf(options)))
}

func (cf *Config[T]) delete(ctx context.Context, ch configChange) error {
	for retry := newBackoff(); ; {
		r, err := readRevision(ctx, cf.c, cf.path, linearizable)
		if err != nil {
			return err
		}
		if r.version == 0 && len(r.kept) == 0 && r.schema == nil {
			return fmt.Errorf("%w: the config has no value", ErrNoVersion)
		}
		if err := ch.allowed(&r); err != nil {
			return err
		}
		ops, complete := r.deleteOps(cf.path)
		_, err = ch.committer(cf.c)(ctx, ops...)
		switch {
		case errors.Is(err, client.ErrMismatch), errors.Is(err, client.ErrNoNode), errors.Is(err, client.ErrNotEmpty):
			if _, err := retry.wait(ctx); err != nil {
				return err
			}
		case err != nil, complete:
			return err
		}
	}
}

// deleteOps returns the next transaction of a deletion, and whether it is the last.
func (r *revision) deleteOps(path string) (ops []client.Op, complete bool) {
	ops = []client.Op{client.CheckOp(path, client.IfMzxid(r.stat.Mzxid))}
	for _, number := range r.kept[:min(len(r.kept), pruneMax)] {
		ops = append(ops, client.DeleteTreeOp(versionPath(path, number)))
	}
	if len(r.kept) > pruneMax {
		return ops, false
	}
	own := len(r.kept)
	if r.schema != nil {
		ops = append(ops, client.DeleteTreeOp(schemaPath(path)))
		own++
	}
	if r.stat.NumChildren > int64(own) {
		return append(ops, client.SetOp(path, nil)), true
	}
	return append(ops, client.DeleteOp(path)), true
}
