package tokenbucket

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// freeMax is the most spans of canceled tokens that a bucket stores. The tokens of further spans
// are never reused. The limit is enough for about 2,000 reservations that are canceled in random
// order.
const freeMax = 512

// A Span is the tokens with numbers in [From, To).
type Span struct{ From, To int64 }

// place finds the earliest n consecutive tokens that can be reserved, and returns the number of the
// first. index is the position in b.Free of the span that contains them, or -1 if they are new
// tokens rather than canceled ones.
func (b Bucket) place(n int64) (from int64, index int) {
	for i, s := range b.Free {
		s = b.unexpired(s)
		if s.To-s.From >= n {
			return s.From, i
		}
	}
	return b.Taken, -1
}

// unexpired returns the part of s that can still be used. A canceled token expires once it would
// have overflowed the bucket, which is when Burst later tokens have refilled.
func (b Bucket) unexpired(s Span) Span {
	if most := math.Floor(float64(b.Burst) - b.Level); most < float64(b.Taken-s.From) {
		s.From = b.Taken - int64(most)
	}
	return s
}

// Missing returns how many tokens must refill before a call for n can be served. It is negative if
// there are more than enough.
func (b Bucket) Missing(n int64) float64 {
	from, _ := b.place(n)
	return b.MissingBefore(from + n)
}

// MissingBefore returns how many tokens must refill until all with a number below end are due.
func (b Bucket) MissingBefore(end int64) float64 { return float64(end-b.Taken) - b.Level }

// dropExpired removes the spans that are used up or too old.
func (b *Bucket) dropExpired() {
	for i, s := range b.Free {
		b.Free[i] = b.unexpired(s)
	}
	b.Free = slices.DeleteFunc(b.Free, func(s Span) bool { return s.From >= s.To })
}

// refund makes the tokens of s available again. Later reservations keep their times.
func (b *Bucket) refund(s Span) {
	if s.From < 0 || s.From >= s.To || s.To > b.Taken {
		return // s was never reserved from this bucket, so the bucket must have been edited
	}
	var apart []Span
	for _, other := range b.Free {
		if other.To < s.From || other.From > s.To {
			apart = append(apart, other)
		} else {
			s = Span{min(s.From, other.From), max(s.To, other.To)}
		}
	}
	b.Free = apart
	switch {
	case s.To == b.Taken:
		b.Level = min(b.Level+float64(s.To-s.From), float64(b.Burst))
		b.Taken = s.From
	case len(b.Free) < freeMax:
		b.Free = append(b.Free, s)
		slices.SortFunc(b.Free, func(x, y Span) int { return cmp.Compare(x.From, y.From) })
	}
}

// formatSpans returns a JSON string such as "3-5 9-10".
func formatSpans(spans []Span) string {
	var texts []string
	for _, s := range spans {
		texts = append(texts, fmt.Sprintf("%d-%d", s.From, s.To))
	}
	return `"` + strings.Join(texts, " ") + `"`
}

// parseSpans is the inverse of formatSpans. It returns nil unless the spans are ascending,
// separated by gaps and below taken, so that editing the node by hand can lose tokens but never
// create any.
func parseSpans(text string, taken int64) (spans []Span) {
	previous := int64(-1)
	for span := range strings.SplitSeq(strings.Trim(text, `"`), " ") {
		fromText, toText, _ := strings.Cut(span, "-")
		from, fromErr := strconv.ParseInt(fromText, 10, 64)
		to, toErr := strconv.ParseInt(toText, 10, 64)
		if fromErr != nil || toErr != nil || from <= previous || to <= from || to >= taken || len(spans) == freeMax {
			return nil
		}
		spans = append(spans, Span{from, to})
		previous = to
	}
	return spans
}
