package recipes

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// Name prefixes of native contenders, which are those created by this package.
const (
	lockPrefix      = layout.LockPrefix
	readPrefix      = layout.ReadPrefix
	candidatePrefix = layout.CandidatePrefix
	waitPrefix      = layout.WaitPrefix
	takePrefix      = layout.TakePrefix
	turnPrefix      = layout.TurnPrefix
)

// contenderNames filters names in place to the contenders of this package and of ZooKeeper
// libraries, and sorts them in queue order.
func contenderNames(names []string) []string {
	names = slices.DeleteFunc(names, func(name string) bool { return !isContender(name) })
	slices.SortStableFunc(names, compareContenders)
	return names
}

func isContender(name string) bool {
	_, ok := layout.ParseContender(name)
	return ok
}

func isReader(name string) bool {
	parsed, _ := layout.ParseContender(name)
	return parsed.Shared
}

// compareContenders orders names or paths by their sequence numbers.
func compareContenders(a, b string) int {
	_, x := layout.SplitSequence(a)
	_, y := layout.SplitSequence(b)
	return compareSequences(x, y)
}

// sequence returns the digits after the last "-" in a sequential node's name, or "" if the name is
// not sequential.
func sequence(name string) string {
	digits := name[strings.LastIndexByte(name, '-')+1:]
	if len(digits) < layout.SequenceDigits || len(digits) == len(name) || strings.Trim(digits, "0123456789") != "" {
		return ""
	}
	return digits
}

// previousName returns name with its sequence number decremented, or "" if that is not possible.
func previousName(name string) string {
	digits := sequence(name)
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n == 0 {
		return ""
	}
	return sequentialName(strings.TrimSuffix(name, digits), n-1)
}

// compareSequences compares sequence numbers, which are zero-padded to ten digits. Longer numbers
// have no leading zeros (M-1).
func compareSequences(a, b string) int {
	return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}

// heldError returns the error for a non-blocking call that found n contenders queued.
func heldError(n int) error { return fmt.Errorf("%w: %d in line", ErrHeld, n) }
