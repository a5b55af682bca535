package tokenbucket

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// bytesMax limits the encoded size of a bucket. It is more than the largest valid bucket needs.
const bytesMax = 24 << 10

// A Bucket is the data of a rate limiter's node. It is stored as JSON that older clients can read,
// so a negative level appears as "debt" beside "tokens":0.
type Bucket struct {
	Rate  float64 // tokens added per second
	Burst int64   // the most tokens that the bucket can hold
	// Limit is a counter, not a limit. It changes whenever reserved tokens may have become due at
	// other times. That also makes older clients discard the refill that they have counted so far.
	Limit int64
	// DrawsMS is the timestamp of the latest Yield; older clients preserve it. A provisional bucket
	// never yields, and stores here when a caller last asked for its rate. SetLimit resets it to 1.
	DrawsMS int64
	Level   float64 // the tokens available; negative if there is debt
	Taken   int64   // the total number of tokens ever reserved
	WallMS  int64   // the timestamp of the latest refill
	Idle    bool    // a client has found that nothing was taken between WallMS and the node's mtime

	// Older clients drop these fields.
	Cluster    int64  // the [Time].Cluster of the latest refill, or 0 if clients refill the bucket
	RefilledMS int64  // the latest refill, on that cluster's clock
	Yielding   bool   // an older client is waiting for the debt to be paid
	Free       []Span // canceled token numbers that can be reserved again, in ascending order
	// Reused is the token number that follows those which the latest request took from Free, or 0
	// if it took none from Free.
	Reused int64
	// Follows marks a provisional bucket, so that it stays one in a copy of its node. It is stored as
	// "yielding":false, because clients before 0.12.0 reject unknown fields.
	Follows bool
}

// Parse decodes a bucket and reports whether it is valid. It does not use encoding/json, because
// replicas must agree even if different versions of Go built them.
func Parse(data []byte) (Bucket, bool) {
	if len(data) > bytesMax || !bytes.Contains(data, []byte(`"burst"`)) {
		return Bucket{}, false
	}
	text, opened := strings.CutPrefix(trim(string(data)), "{")
	text, closed := strings.CutSuffix(text, "}")
	var b Bucket
	var tokens, debt float64
	var free string
	for field := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(field, ":")
		value = trim(value)
		var err error
		switch trim(name) {
		case `"rate"`:
			b.Rate, err = strconv.ParseFloat(value, 64)
		case `"burst"`:
			b.Burst, err = strconv.ParseInt(value, 10, 64)
		case `"limit"`:
			b.Limit, err = strconv.ParseInt(value, 10, 64)
		case `"draws_ms"`:
			b.DrawsMS, err = strconv.ParseInt(value, 10, 64)
		case `"cluster"`:
			b.Cluster, err = strconv.ParseInt(value, 10, 64)
		case `"refilled_ms"`:
			b.RefilledMS, err = strconv.ParseInt(value, 10, 64)
		case `"debt"`:
			debt, err = strconv.ParseFloat(value, 64)
		case `"yielding"`:
			b.Yielding, err = strconv.ParseBool(value)
			b.Follows = !b.Yielding
		case `"free"`:
			free = value
		case `"reused"`:
			b.Reused, err = strconv.ParseInt(value, 10, 64)
		case `"tokens"`:
			tokens, err = strconv.ParseFloat(value, 64)
		case `"taken"`:
			b.Taken, err = strconv.ParseInt(value, 10, 64)
		case `"clock_ms"`:
			b.WallMS, err = strconv.ParseInt(value, 10, 64)
		case `"idle"`:
			b.Idle, err = strconv.ParseBool(value)
		default:
			return Bucket{}, false
		}
		if err != nil {
			return Bucket{}, false
		}
	}
	if !opened || !closed || !isLimit(b.Rate, b.Burst) || !isAmount(tokens) || !isAmount(debt) {
		return Bucket{}, false
	}
	b.Level = min(tokens, float64(b.Burst)) - debt
	if free != "" {
		b.Free = parseSpans(free, b.Taken)
	}
	return b, true
}

func trim(s string) string { return strings.Trim(s, " \t\r\n") }

func isAmount(x float64) bool { return x >= 0 && x <= math.MaxFloat64 }

func isLimit(rate float64, burst int64) bool { return isAmount(rate) && rate > 0 && burst > 0 }

// Encode returns the stored form of b. The fields that older clients drop are placed before
// "tokens", because a difference in that part of the data makes those clients' attempts to take
// tokens fail.
func (b Bucket) Encode() []byte {
	data := fmt.Appendf(nil, `{"rate":%s,"burst":%d,"limit":%d,"draws_ms":%d`, decimal(b.Rate), b.Burst, b.Limit, b.DrawsMS)
	if b.Cluster != 0 {
		data = fmt.Appendf(data, `,"cluster":%d,"refilled_ms":%d`, b.Cluster, b.RefilledMS)
	}
	if b.Level < 0 {
		data = fmt.Appendf(data, `,"debt":%s`, decimal(-b.Level))
	}
	if len(b.Free) > 0 {
		data = fmt.Appendf(data, `,"free":%s`, formatSpans(b.Free))
	}
	if b.Reused != 0 {
		data = fmt.Appendf(data, `,"reused":%d`, b.Reused)
	}
	if b.Yielding {
		data = append(data, `,"yielding":true`...)
	} else if b.Follows {
		data = append(data, `,"yielding":false`...)
	}
	return fmt.Appendf(data, `,"tokens":%s,"taken":%d,"clock_ms":%d}`, decimal(max(b.Level, 0)), b.Taken, b.WallMS)
}

func decimal(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }

// End returns the token number that follows the last token reserved by the latest request.
func (b Bucket) End() int64 { return cmp.Or(b.Reused, b.Taken) }

// Reserves reports whether b accepted reservations when it was stored.
func (b Bucket) Reserves() bool { return b.Cluster != 0 && !b.Yielding }
