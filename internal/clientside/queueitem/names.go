package queueitem

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const (
	// NotDueName is the name of an item's delay node.
	NotDueName = "not-due"

	// PriorityDefault is in the middle of the range of priorities.
	PriorityDefault = 500

	delayedInfix = "-0000000000" + layout.DelayedInfix
)

// Split splits an item's path into its original path, which is its ID, and the number of deliveries
// that its name records.
func Split(path string) (id string, deliveries int64) {
	digits := path[strings.LastIndexByte(path, '-')+1:]
	id, retried := strings.CutSuffix(path, layout.RetryInfix+digits)
	if !retried || !layout.IsDeliverable(path) {
		return path, 0
	}
	deliveries, _ = strconv.ParseInt(digits, 10, 64)
	return id, deliveries
}

// retryPath is the inverse of [Split].
func retryPath(id string, deliveries int64) string {
	return fmt.Sprintf("%s%s%010d", id, layout.RetryInfix, deliveries)
}

// Attempt returns the delivery count of a claimed item, including the current delivery.
func Attempt(path string, item client.Stat) int64 {
	children := (item.Cversion + 1) / 2 // number of children ever created
	id, earlier := Split(path)
	if id != path || strings.Contains(nodepath.Name(path), delayedInfix) {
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

// priorityOf returns the priority of the item at path, or the default if another program has chosen
// its name.
func priorityOf(path string) int {
	if !layout.IsItem(path) {
		return PriorityDefault
	}
	priority, _ := strconv.Atoi(nodepath.Name(path)[:layout.PriorityDigits])
	return priority
}
