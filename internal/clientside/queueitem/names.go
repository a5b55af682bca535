package queueitem

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const (
	// NotDueName is the name of an item's delay node.
	NotDueName = layout.NotDueName

	// PriorityDefault is in the middle of the range of priorities.
	PriorityDefault = 500

	// DueDigits is the width of a Unix time in a name.
	DueDigits = 10

	delayedInfix = "-0000000000" + layout.DelayedInfix
	digestDigits = 20
)

// Split splits an item's path into the number of deliveries that its name records, and the rest. For
// an item that has never moved, the rest is its [ID].
func Split(path string) (stem string, deliveries int64) {
	digits := path[strings.LastIndexByte(path, '-')+1:]
	stem, retried := strings.CutSuffix(path, layout.RetryInfix+digits)
	if !retried || !layout.IsDeliverable(path) {
		return path, 0
	}
	deliveries, _ = strconv.ParseInt(digits, 10, 64)
	return stem, deliveries
}

// retryPath is the inverse of [Split].
func retryPath(stem string, deliveries int64) string {
	return fmt.Sprintf("%s%s%010d", stem, layout.RetryInfix, deliveries)
}

// Attempt returns the delivery count of a claimed item, including the current delivery.
func Attempt(path string, item client.Stat) int64 {
	children := (item.Cversion + 1) / 2 // number of children ever created
	stem, earlier := Split(path)
	if stem != path || strings.Contains(nodepath.Name(path), delayedInfix) {
		// Do not count the delay node as a delivery. An item that was exported and imported after
		// it became due has had no delay node, so keep the count at 1 or more.
		children = max(children-1, 1)
	}
	return earlier + children
}

// Interruptions returns how many consecutive deliveries before the given attempt ended without the
// consumer requesting a retry, for example because it crashed.
func Interruptions(path string, attempt int64) int64 {
	_, beforeRetry := Split(path)
	return attempt - 1 - beforeRetry
}

// NextAttempt returns the delivery count that an item will have at its next claim.
func NextAttempt(path string, item client.Stat) int64 {
	return Attempt(path, client.Stat{Cversion: item.Cversion + item.NumChildren + 1})
}

// ScheduledPath returns the path of the item that a schedule adds to queue for a due time. It
// depends on nothing else, so a run that is repeated after a restore has the same ID.
func ScheduledPath(queue, schedule string, priority int, due time.Time) string {
	return fmt.Sprintf("%s/%03d-%0*d%s", nodepath.Join(queue, layout.ItemsName), priority, DueDigits, due.Unix(), digest(schedule))
}

// Due returns the time for which a schedule added the item at path, or zero for any other item.
func Due(path string) time.Time {
	id := ID(path)
	_, digits, _ := strings.Cut(nodepath.Name(id), "-")
	if len(digits) != DueDigits+digestDigits || !layout.IsPlainItem(id) {
		return time.Time{}
	}
	seconds, _ := strconv.ParseInt(digits[:DueDigits], 10, 64)
	return time.Unix(seconds, 0)
}

// digest returns a 64-bit hash of text in decimal, which can end an item's name.
func digest(text string) string {
	hash := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%0*d", digestDigits, binary.BigEndian.Uint64(hash[:]))
}
