package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const (
	// linePage is the number of names that one read of a wait queue returns. Other libraries' names
	// do not sort by sequence number and must all be read, so the page size grows up to linePageMax
	// while a listing finds such names.
	linePage    = 32
	linePageMax = 1 << 12
)

// A lineSample is the subset of a wait queue needed to choose which contender to wait for. It
// covers the contenders ahead of a given position. For each name prefix, such as "lock-" or
// "read-", it contains at least the first and the last of those contenders. Its size does not grow
// with the number of contenders created by this package.
type lineSample struct {
	names   []string // in queue order
	length  int      // queue length; if partial is set, it counts all children
	partial bool
}

// last returns the last contender, or "".
func (s lineSample) last() string {
	if len(s.names) == 0 {
		return ""
	}
	return s.names[len(s.names)-1]
}

// sampleLine samples the contenders ahead of the one whose name is before, or the whole queue if
// before is empty. A long queue takes several reads, so the result may include contenders that have
// since left.
func sampleLine(ctx context.Context, c *client.Client, line, before string, level client.ReadOption) (s lineSample, err error) {
	_, own := layout.SplitSequence(before)
	for after, limit := "", linePage; ; level = local {
		page, err := c.ChildrenPage(ctx, line, after, limit, level)
		if errors.Is(err, client.ErrNoNode) {
			break
		} else if err != nil {
			return s, err
		}
		for _, child := range page.Children {
			s.names, after = append(s.names, child.Name), child.Name
		}
		if !page.More {
			break
		}
		prefix, digits := layout.SplitSequence(after)
		end := layout.NextSequence(page.Stat.Cversion, page.Stat.NumChildren)
		if own != "" {
			end, _ = strconv.ParseInt(own, 10, 64)
		}
		// Skipping ahead requires names that sort by sequence number. Other libraries' contenders
		// have unique prefixes, and numbers beyond ten digits do not sort bytewise.
		if len(digits) != layout.SequenceDigits || end >= 1e10 || !strings.HasPrefix(page.Children[len(page.Children)/2].Name, prefix) {
			limit = min(4*limit, linePageMax)
			continue
		}
		s.partial, s.length = true, int(page.Stat.NumChildren)
		if isContender(after) {
			known, _ := strconv.ParseInt(digits, 10, 64)
			last, err := lastInRange(ctx, c, line, prefix, known, end)
			if err != nil {
				return s, err
			}
			if last != known {
				s.names = append(s.names, sequentialName(prefix, last))
			}
		}
		after = prefix + ":" // ":" sorts after all digits, so this skips the rest of the prefix
	}
	s.names = contenderNames(s.names)
	if own != "" {
		s.names = slices.DeleteFunc(s.names, func(name string) bool { return compareContenders(name, before) >= 0 })
	}
	if !s.partial {
		s.length = len(s.names)
	}
	return s, nil
}

// lastInRange returns the highest sequence number in (known, end) among the children with the given
// prefix, or known if there is none. It first reads the page just before end, which in a busy queue
// usually contains the result. If that page has no match, it bisects the rest of the range.
func lastInRange(ctx context.Context, c *client.Client, line, prefix string, known, end int64) (int64, error) {
	for from := max(known, end-linePage); known+1 < end; from = known + (end-known-1)/2 {
		page, err := c.ChildrenPage(ctx, line, sequentialName(prefix, from), linePage, local)
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return 0, err
		}
		more, bound := page.More, sequentialName(prefix, end)
		for _, child := range page.Children {
			more = page.More && child.Name < bound
			if child.Name >= bound {
				break
			}
			if n, err := strconv.ParseInt(child.Name[len(prefix):], 10, 64); err == nil && n < end && child.Name == sequentialName(prefix, n) {
				known = n
			}
		}
		switch {
		case known <= from:
			end = from + 1
		case !more:
			return known, nil
		}
	}
	return known, nil
}

func sequentialName(prefix string, n int64) string {
	return fmt.Sprintf("%s%0*d", prefix, layout.SequenceDigits, n)
}
