package queueitem

import (
	"context"
	"encoding/json"
	"errors"
	"path"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/writekey"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

// An item's errors are in the TTL node ORIGIN/.errors/NAME. That path depends only on the ID, so the
// node stays in place when the item moves. A write that needs its space evicts it.
const (
	failuresMax      = 5
	failureBytesMax  = 1 << 10
	failuresBytesMax = 3 << 10 // a TTL node below 4 KiB may use some of a full quota's headroom
	failuresTTL      = 30 * 24 * time.Hour
	forgetWait       = time.Second
)

// A Failure is the error that ended one of an item's attempts.
type Failure struct {
	Attempt int64  `json:"attempt"` // the attempt, counted from 1
	TimeMS  int64  `json:"time_ms"` // the time at which it failed
	Error   string `json:"error"`   // the error text
}

// FailuresPath returns the node that stores the errors of the item with the given path or ID.
func FailuresPath(p string) string {
	id := ID(p)
	return path.Join(QueueOf(id), layout.ErrorsName) + "/" + nodepath.Name(id)
}

// IsRecord reports whether the node at p holds an item's errors, result or de-duplication key.
func IsRecord(p string) bool {
	parent := path.Base(path.Dir(p))
	return parent == layout.ErrorsName || parent == layout.ResultsName || parent == znode.JobKeysName
}

// MayHaveFailures reports whether the item at p has been renamed, as every failure does.
func MayHaveFailures(p string) bool { return ID(p) != p }

// ParseFailures decodes the node at [FailuresPath], oldest first. A damaged node counts as empty.
func ParseFailures(data []byte) (failures []Failure) {
	if json.Unmarshal(data, &failures) != nil {
		return nil
	}
	return failures
}

// appendFailure returns the encoded record with f added, and without the oldest errors that no
// longer fit.
func appendFailure(record []byte, f Failure) []byte {
	f.Error = strings.ToValidUTF8(f.Error[:min(len(f.Error), failureBytesMax)], "")
	for failures := append(ParseFailures(record), f); ; failures = failures[1:] {
		data, _ := json.Marshal(failures) // the type is always encodable
		if len(failures) == 1 || len(failures) <= failuresMax && len(data) <= failuresBytesMax {
			return data
		}
	}
}

// storeFailure records f, unless an error was already recorded during this claim. It is a separate
// write, which ranks below the item's retry at a full quota. Errors therefore cannot use up the
// headroom that workers need, and a rejection loses only the text.
func (c Claim) storeFailure(ctx context.Context, item Item, f Failure) error {
	if item.hidesHashes() {
		return errHiddenHashes
	}
	p := FailuresPath(c.Item)
	record, err := c.Client.Get(ctx, p, client.AtLevel(client.Session))
	if err != nil && !errors.Is(err, client.ErrNoNode) || record.Stat.Mzxid > c.Fence {
		return err
	}
	// Replace the node rather than set it, so that it gets the item's current ACL.
	_, err = c.Client.Multi(writekey.Without(ctx), c.CheckOp(),
		client.CreateOp(p, nil, client.IfAbsent(), client.ContainerParents()), client.DeleteOp(p),
		client.CreateOp(p, appendFailure(record.Data, f), client.TTL(failuresTTL), client.WithACL(item.acl)))
	if rejected, ok := err.(*client.Error); ok && rejected.Index == 0 && (errors.Is(err, client.ErrNoNode) || errors.Is(err, client.ErrMismatch)) {
		return c.Lost
	}
	return err
}

// ForgetFailures deletes the errors of the item that was at p. If that fails, they expire.
func ForgetFailures(ctx context.Context, c *client.Client, p string) {
	if !MayHaveFailures(p) {
		return
	}
	ctx, cancel := context.WithTimeout(writekey.Without(ctx), forgetWait)
	defer cancel()
	if _, there, _ := c.Exists(ctx, FailuresPath(p), client.AtLevel(client.Session)); there {
		_ = c.Delete(ctx, FailuresPath(p))
	}
}
