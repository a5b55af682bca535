package layout

import (
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Do not change this file. The state machine uses everything in it to apply log entries, so a
// change would make servers reject their own logs. Do not add to it either: the tree must not come
// to depend on further recipes. Package znode also depends on the names of etcd's leases and lock
// keys, and on the JSON and [TurnPrefix] of a rate limiter.

// SequenceDigits is the width to which sequence numbers are zero-padded (rule M-4 in
// docs/semantics.md). Larger numbers get more digits, so their names do not sort in numeric order.
const SequenceDigits = 10

// MarkName is the name of the child node that the holder of a lock creates if the lock has a
// lock-delay.
const MarkName = "held"

// These are the names in the paths PATH/locks/key-KEY and PATH/results/key-KEY, which recipes.Once
// uses for each key.
const (
	OnceLocksName   = "locks"
	OnceResultsName = "results"
	OnceKeyPrefix   = "key-"
)

// The path of a queue item is QUEUE/items/PRIORITY-SEQUENCE. For a delayed or retried item,
// DelayedInfix or RetryInfix and a number follow.
const (
	ItemsName      = "items"
	PriorityDigits = 3
	DelayedInfix   = "-delayed-"
	RetryInfix     = "-retry-"
)

// IsPlainItem reports whether path has the form QUEUE/items/500-0000000007.
func IsPlainItem(path string) bool {
	priority, sequence, _ := strings.Cut(nodepath.Name(path), "-")
	return nodepath.Name(nodepath.Parent(path)) == ItemsName &&
		len(priority) == PriorityDigits && len(sequence) >= SequenceDigits && isDigits(priority) && isDigits(sequence)
}

// IsItemPrefix reports whether the path of a sequential create has the form QUEUE/items/500-.
func IsItemPrefix(path string) bool {
	return strings.HasSuffix(path, "-") && IsPlainItem(path+"0000000000")
}

func isDigits(s string) bool { return strings.Trim(s, "0123456789") == "" }

// WithoutDelay removes what recipes.Queue appends to the name of a delayed item.
func WithoutDelay(path string) string {
	name := nodepath.Name(path)
	kept, _, _ := strings.Cut(name, DelayedInfix)
	kept, _, _ = strings.Cut(kept, RetryInfix)
	return path[:len(path)-len(name)+len(kept)]
}

// IsDeliverable reports whether queue consumers treat the node at path as an item. Other programs
// may name items as they like, as long as the name ends with a hyphen and a sequence number.
func IsDeliverable(path string) bool {
	slash := strings.LastIndexByte(path, '/')
	if !strings.HasSuffix(path[:slash], "/"+ItemsName) {
		return false
	}
	sequence := path[strings.LastIndexByte(path, '-')+1:]
	return len(sequence) >= SequenceDigits && isDigits(sequence)
}
