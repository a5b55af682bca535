package tokenbucket

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

const (
	// CallsMax is the most calls in one request. It bounds the work of Apply.
	CallsMax = 1 << 14

	// yieldMS is how long after a [Yield] older clients keep refilling the bucket themselves,
	// before the cluster may take over again.
	yieldMS = 5 * 60 * 1000

	// rateInUseMS is how long a caller's rate keeps a provisional bucket from adopting a higher one.
	// It exceeds the ten seconds for which a client may deny calls without sending a request.
	rateInUseMS = 15_000

	// takenMax is the token number above which numbering restarts at 0. In practice it is reached
	// only if the bucket is edited by hand.
	takenMax = 1 << 62

	// roundingMS is a tolerance of one nanosecond in waiting times. It keeps a rounding error from
	// denying a token that is already due.
	roundingMS = 1e-6
)

// The errors of [Apply]. Their text is recorded in replies.
var (
	ErrBadRequest    = errors.New("invalid token bucket request")
	ErrClientsRefill = errors.New("the node is not a token bucket that the cluster refills")
)

// A request is a series of unsigned varints: one of these actions, followed by its arguments.
const (
	actionReserve  = 1 // arguments: Tokens and PatienceMS of each [Call]
	actionRefund   = 2 // arguments: From and To of the [Span]
	actionSetLimit = 3 // arguments: the IEEE 754 bits of the rate, and the burst
	actionYield    = 4
	actionForgive  = 5 // argument: one past the last token that was used
)

// A Call asks for tokens that are available within PatienceMS.
type Call struct{ Tokens, PatienceMS int64 }

// Reserve returns a request that reserves tokens for calls in order. It stops at the first call
// that asks for more than the burst, would wait longer than its patience, or does not fit in the
// span of canceled tokens that is being reused. [Apply] returns the number of calls granted as the
// count.
func Reserve(calls ...Call) []byte {
	request := []byte{actionReserve}
	for _, c := range calls {
		request = appendPair(request, c.Tokens, c.PatienceMS)
	}
	return request
}

// WithLimit appends the caller's own limit to a request from [Reserve], in place of two calls. Only
// a provisional bucket uses it. To any other, it looks like a call for 0 tokens, which ends the list.
func WithLimit(reserve []byte, rate float64, burst int64) []byte {
	return appendPair(appendPair(reserve, 0, 0), int64(math.Float64bits(rate)), burst)
}

// Refund returns a request that cancels reserved tokens.
func Refund(s Span) []byte { return appendPair([]byte{actionRefund}, s.From, s.To) }

// SetLimit returns a request that changes the limit. The level stays, up to the new burst.
func SetLimit(rate float64, burst int64) []byte {
	return appendPair([]byte{actionSetLimit}, int64(math.Float64bits(rate)), burst)
}

// IsSetLimit reports whether request comes from [SetLimit].
func IsSetLimit(request []byte) bool { return len(request) > 0 && request[0] == actionSetLimit }

// Forgive returns a request that makes the tokens before end due. A caller sends it if it used them
// on the old schedule just after the rate was lowered. Without it, everyone would wait for those
// tokens to refill at the new rate.
func Forgive(end int64) []byte { return binary.AppendUvarint([]byte{actionForgive}, uint64(end)) }

// Yield returns a request that hands the bucket over to older clients. It stops further
// reservations and, if the bucket has no debt, lets clients refill it from then on.
func Yield() []byte { return []byte{actionYield} }

func appendPair(request []byte, a, b int64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(request, uint64(a)), uint64(b))
}

// decodeRequest splits a request into its action and arguments. It returns action 0 if the request
// is malformed.
func decodeRequest(request []byte) (action byte, args []int64) {
	if len(request) == 0 {
		return 0, nil
	}
	for rest := request[1:]; len(rest) > 0; {
		arg, size := binary.Uvarint(rest)
		if size <= 0 || len(args) == 2*CallsMax {
			return 0, nil
		}
		args = append(args, int64(arg))
		rest = rest[size:]
	}
	return request[0], args
}

// A Node is what [Apply] needs to know of a bucket's node.
type Node struct {
	Data        []byte
	MtimeMS     int64
	OlderWaiter bool // an older client is waiting for tokens in a child node
	NeverYields bool // the cluster refills the bucket even if older clients have used it recently
	Forgives    bool // [Forgive] is a valid request
	Provisional bool // no limit is stored, so the bucket follows [WithLimit]
	Marks       bool // [Bucket].Follows is maintained
	Vacant      bool // the node is empty, and [WithLimit] may start a full bucket in it
}

// Apply refills the bucket in n and runs request on it. It returns the bucket to store, and the
// request's count.
func Apply(n Node, request []byte, now Time) (b Bucket, count int64, err error) {
	b, valid := Parse(n.Data)
	action, args := decodeRequest(request)
	if rate, burst, given := callerLimit(args); n.Vacant && action == actionReserve && given {
		b, valid = Bucket{Rate: rate, Burst: burst, Level: float64(burst), DrawsMS: 1}, true
	}
	// Check whether older clients have used the bucket recently. DrawsMS normally says when, but
	// clients before 0.7.0 drop it when they write. If it is missing, the node's mtime is therefore
	// the time of such a client's latest write.
	yielded := n.OlderWaiter || !n.NeverYields && now.WallMS-cmp.Or(b.DrawsMS, n.MtimeMS) < yieldMS
	if !valid || b.Cluster == 0 && yielded {
		return Bucket{}, 0, ErrClientsRefill
	}
	b.Yielding = b.Yielding && yielded
	b.Reused = 0
	b.Follows = n.Marks && n.Provisional && action != actionSetLimit
	if b.Taken < 0 || b.Taken > takenMax {
		b.Taken, b.Free = 0, nil
	}
	b.refill(now, n.MtimeMS)
	b.dropExpired()

	switch {
	case action == actionReserve && n.OlderWaiter:
		b.yield(now)
	case action == actionReserve && len(args)%2 == 0:
		if n.Provisional {
			b.followCaller(args, now)
		}
		count = b.reserve(args)
	case action == actionRefund && len(args) == 2:
		b.refund(Span{args[0], args[1]})
	case action == actionSetLimit && len(args) == 2:
		err = b.setLimit(math.Float64frombits(uint64(args[0])), args[1])
		if n.Provisional {
			b.DrawsMS = 1 // long ago, so that clients see that the limit is stored
		}
	case action == actionYield && len(args) == 0:
		b.yield(now)
	case action == actionForgive && len(args) == 1 && n.Forgives:
		b.forgive(args[0])
	default:
		err = ErrBadRequest
	}
	b.dropExpired()
	return b, count, err
}

// reserve grants consecutive tokens to calls, which are pairs of tokens and patience.
func (b *Bucket) reserve(calls []int64) (granted int64) {
	if b.Yielding || len(calls) == 0 {
		return 0
	}
	end, index := b.place(calls[0])
	for call := range slices.Chunk(calls, 2) {
		n, patienceMS := call[0], float64(call[1])
		fits := n > 0 && n <= b.Burst && n <= math.MaxInt64-end && (index < 0 || end+n <= b.Free[index].To)
		if !fits || b.waitMS(end+n) > patienceMS+roundingMS {
			break
		}
		end += n
		granted++
	}
	if index >= 0 {
		b.Free[index].From, b.Reused = end, end
	} else {
		b.Level -= float64(end - b.Taken)
		b.Taken = end
	}
	return granted
}

func (b *Bucket) setLimit(rate float64, burst int64) error {
	if !isLimit(rate, burst) {
		return ErrBadRequest
	}
	b.Rate, b.Burst, b.Level = rate, burst, min(b.Level, float64(burst))
	b.Limit++
	return nil
}

// callerLimit returns the limit that [WithLimit] has appended to args, and whether there is one.
func callerLimit(args []int64) (rate float64, burst int64, given bool) {
	if len(args) < 4 || args[len(args)-4] != 0 {
		return 0, 0, false
	}
	rate, burst = math.Float64frombits(uint64(args[len(args)-2])), args[len(args)-1]
	return rate, burst, isLimit(rate, burst)
}

// followCaller adopts the limit that [WithLimit] has appended to args, if any. It keeps a lower rate
// that another caller still uses, so that the rate does not alternate during a rolling deployment.
func (b *Bucket) followCaller(args []int64, now Time) {
	rate, burst, given := callerLimit(args)
	if !given {
		return
	}
	b.Burst, b.Level = burst, min(b.Level, float64(burst))
	if rate > b.Rate && abs(now.WallMS-b.DrawsMS) < rateInUseMS {
		return
	}
	if rate != b.Rate {
		b.Limit++
	}
	b.Rate, b.DrawsMS = rate, now.WallMS
}

// RateInUseMS returns for how long after its latest refill a provisional bucket rejects a higher
// rate. Right after a request from [WithLimit], it is positive if the bucket is provisional.
func (b Bucket) RateInUseMS() int64 {
	if age := b.WallMS - b.DrawsMS; abs(age) < rateInUseMS {
		return rateInUseMS - age
	}
	return 0
}

func (b *Bucket) forgive(end int64) {
	if 0 <= end && end <= b.Taken && b.MissingBefore(end) > 0 {
		b.Level = float64(end - b.Taken)
		b.Limit++
	}
}

func (b *Bucket) yield(now Time) {
	b.Limit++
	b.DrawsMS = now.WallMS
	b.Yielding = b.Level < 0
	if !b.Yielding {
		b.Cluster, b.RefilledMS, b.Free = 0, 0, nil
	}
}
