package queueitem

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/clientside/writekey"
)

// The kinds of [Status].
const (
	Progress = "progress"
	Finished = "finished"
	Dropped  = "dropped" // finished, but the result did not fit
	Canceled = "cancelled"
)

const (
	// KeepDefault is how long a result lasts. At 165 results per second, that fills a default
	// namespace.
	KeepDefault = 10 * time.Minute

	// StatusBytesMax limits a result or progress.
	StatusBytesMax = 64 << 10

	progressTTL = time.Hour
)

// A Status is what an item's node cannot tell: its progress, or how it ended. It is stored at
// [layout.ResultPath], and a write that needs its space evicts it.
type Status struct {
	Kind     string
	Data     []byte // the progress or the result
	Name     string // the item's name at the time
	Children int64  // the number of children that the item had had; see [NextAttempt]
}

// ParseStatus decodes a status node. A damaged node yields the zero Status.
func ParseStatus(node []byte) Status {
	header, rest, _ := bytes.Cut(node, []byte("\n")) // the server writes this line
	kind, data, complete := bytes.Cut(rest, []byte("\n"))
	digits, name, _ := strings.Cut(string(header), " ")
	children, err := strconv.ParseUint(digits, 10, 61)
	if err != nil || !complete || name == "" || strings.Contains(name, "/") {
		return Status{}
	}
	return Status{Kind: string(kind), Data: data, Name: name, Children: int64(children)}
}

// StatusOp returns the operation that replaces the status of the item at path.
func StatusOp(path, kind string, data []byte, keep time.Duration) client.Op {
	roundedUp := (keep + time.Millisecond - 1).Truncate(time.Millisecond)
	return plumbing.ResultOp(path, slices.Concat([]byte(kind+"\n"), data), roundedUp)
}

func checkSize(op, path string, data []byte) error {
	if len(data) <= StatusBytesMax {
		return nil
	}
	const detail = "the data exceeds 64 KiB; store it elsewhere and pass its location"
	return &client.Error{Code: client.ErrTooLarge.(client.Code), Op: op, Path: path, Detail: detail}
}

// MayBeDueToStatus reports whether a transaction that err has rejected may succeed without its
// [StatusOp], which has the given index.
func MayBeDueToStatus(err error, index int) bool {
	rejected, ok := err.(*client.Error)
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case !ok || !(Claim{}).IsRejection(err) || is(client.ErrNoNode) || is(client.ErrKeyReused):
		return false
	case rejected.Index == index && (is(client.ErrNoAuth) || is(client.ErrBadArguments) || is(client.ErrNodeExists) || is(client.ErrNotEmpty)):
		return true
	}
	return slices.ContainsFunc([]error{client.ErrQuotaExceeded, client.ErrNoSpace, client.ErrTooLarge, client.ErrTooMany, client.ErrUnimplemented}, is)
}

// Fallback returns the context for the nth fallback of a rejected write. The cluster records a
// rejection under the write's idempotency key, so each fallback needs a key of its own.
func Fallback(ctx context.Context, n int) context.Context {
	id, keyed := writekey.Of(ctx)
	if !keyed || n == 0 || id.Operation != "" { // the key of an operation records only its success
		return ctx
	}
	id.Key = fmt.Sprintf("%x\nfallback %d", sha256.Sum256([]byte(id.Key)), n)
	return writekey.With(ctx, id)
}

// Finish applies ops, stores result and removes the item, all in one write. If that is rejected, it
// falls back to a status without the result, and then to none, so that it succeeds whenever a plain
// acknowledgment would.
func (c Claim) Finish(ctx context.Context, result []byte, keep time.Duration, ops []client.Op) (err error) {
	if err := checkSize("finish", c.Item, result); err != nil {
		return err
	}
	_, keyed := writekey.Of(ctx)
	var rejection error
	for n, status := range [][]client.Op{{StatusOp(c.Item, Finished, result, keep)}, {StatusOp(c.Item, Dropped, nil, keep)}, nil} {
		if status != nil && errors.Is(rejection, client.ErrUnimplemented) {
			continue
		}
		err = c.End(Fallback(ctx, n), slices.Concat(ops, status, []client.Op{client.DeleteTreeOp(c.Item)}))
		// A full cluster's rejection is not recorded under the key. A retry then finds the claim
		// gone, and must continue with the fallback that ended it.
		if !MayBeDueToStatus(err, len(ops)) && !(keyed && errors.Is(err, c.Lost)) {
			break
		}
		rejection = err
	}
	if err == nil && rejection != nil {
		c.warnOfStatus("result", rejection)
	}
	return err
}

// Progress stores data as the item's progress. [Claim.End] need not end the claim. A rejection is only
// a warning.
func (c Claim) Progress(ctx context.Context, data []byte) error {
	if err := checkSize("progress", c.Item, data); err != nil {
		return err
	}
	err := c.End(ctx, []client.Op{StatusOp(c.Item, Progress, data, progressTTL)})
	if MayBeDueToStatus(err, 0) {
		c.warnOfStatus("progress", err)
		return nil
	}
	return err
}

// ErrLevel is the warning for a cluster that cannot store a [Status] yet.
var ErrLevel = errors.New("results and progress need feature level 17; upgrade the servers, and see coxswain members level")

func (c Claim) warnOfStatus(what string, err error) {
	if errors.Is(err, client.ErrUnimplemented) {
		err = ErrLevel
	}
	c.Warn("cannot store the job's "+what, err)
}
