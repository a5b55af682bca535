package recipes

import (
	"encoding/json"
	"fmt"
	"math"
	"time"
)

// bucketState is the data of a token bucket's node. The field order is part of the stored format,
// because the server's Apply splits the JSON as text: the text before Tokens must match the stored
// bucket's, and Taken must follow Tokens.
type bucketState struct {
	Rate  float64 `json:"rate"`  // tokens added per second
	Burst int     `json:"burst"` // bucket capacity
	Limit int     `json:"limit"` // counts the changes of rate and burst

	// DrawsMS is the server time at which processes switch from compare-and-set to [client.DrawOp].
	// Older clients do not support DrawOp, and their compare-and-set writes would lose every race
	// against it. An older client omits this field when it writes. Newer clients then set it to
	// olderClientMemory after that write, which postpones the switch.
	DrawsMS int64 `json:"draws_ms,omitempty"`

	Tokens float64 `json:"tokens"` // lower bound on the tokens left after the last take
	Taken  int64   `json:"taken"`  // all tokens ever taken

	// ClockMS is the highest server timestamp seen on the node, so no interval is credited twice
	// when a clock steps back. Idle means that nothing was taken between ClockMS and the node's
	// mtime. Older clients drop both fields when they write, which is safe: the bucket merely gets
	// no refill for the idle time.
	ClockMS int64 `json:"clock_ms,omitempty"`
	Idle    bool  `json:"idle,omitempty"`
}

// probe returns the state to write in order to measure how long the bucket has been idle. s is the
// stored state, and mtimeMS is the time of the node's last modification.
func (s bucketState) probe(mtimeMS int64) bucketState {
	if !s.Idle {
		s.Idle, s.ClockMS = true, max(s.ClockMS, mtimeMS)
	}
	return s
}

// credited returns s with the tokens added that refilled while the bucket was idle. mtimeMS is the
// time of the node's last modification.
func (s bucketState) credited(mtimeMS int64) bucketState {
	if idle := time.UnixMilli(mtimeMS).Sub(time.UnixMilli(s.ClockMS)); s.Idle && idle > bucketSkew {
		s.Tokens = min(float64(s.Burst), s.Tokens+(idle-bucketSkew).Seconds()*s.fillRate())
	}
	s.Idle, s.ClockMS = false, max(s.ClockMS, mtimeMS)
	if s.DrawsMS == 0 {
		s.DrawsMS = mtimeMS + olderClientMemory.Milliseconds()
	}
	return s
}

// bucket is one process's conservative view of a shared token bucket. Processes share no clock, so
// none knows when the others took tokens. Each knows only a lower bound on the level at its last
// read, the time elapsed since, and, from Taken, how many tokens others have taken in between. In
// the worst case, the other processes took those tokens just now, from a bucket that had long been
// full. The new lower bound is therefore the old level plus the refill, capped at the burst, minus
// the tokens others took.
//
// A process thus never assumes more tokens than a centralized bucket would hold.
type bucket struct {
	state bucketState // latest known state
	level float64     // lower bound on the tokens at time at, assuming that state is current
	at    time.Time
}

// observe updates the bucket with a state read before now. The previous level is used only if the
// node is the same and SetLimit has not been called.
func (b *bucket) observe(s bucketState, same bool, now time.Time) {
	b.refill(now)
	level := min(s.Tokens, float64(s.Burst))
	// An edit by hand does not increment Limit, but may lower the burst or reset Taken.
	if same && s.Limit == b.state.Limit && s.Taken >= b.state.Taken {
		level = max(level, min(b.level, float64(s.Burst))-float64(s.Taken-b.state.Taken))
	}
	b.state, b.level, b.at = s, level, now
}

// refill adds the tokens earned between b.at and now.
func (b *bucket) refill(now time.Time) {
	if passed := now.Sub(b.at); passed > 0 {
		b.level = min(float64(b.state.Burst), b.level+passed.Seconds()*b.state.fillRate())
		b.at = now
	}
}

// fillRate returns the refill rate in tokens per second, less the margin for clock drift.
func (s bucketState) fillRate() float64 { return s.Rate * (1 - 1.0/bucketMargin) }

// afterTaking returns the state after taking n tokens.
func (b *bucket) afterTaking(n int) bucketState {
	s := b.state
	s.Tokens, s.Taken = b.level-float64(n), s.Taken+int64(n)
	return s
}

// take updates the bucket after afterTaking(n) was written.
func (b *bucket) take(n int) {
	b.state = b.afterTaking(n)
	b.level -= float64(n)
}

// timeUntil returns the time until n tokens are available, assuming none are taken.
func (b *bucket) timeUntil(n int) time.Duration {
	seconds := (float64(n) - b.level) / b.state.fillRate()
	return time.Duration(min(math.Ceil(seconds*float64(time.Second)), math.MaxInt64/2))
}

// validate returns an error if the rate, burst or token count is out of range.
func (s bucketState) validate() error {
	if !(s.Rate > 0) || math.IsInf(s.Rate, 0) || s.Burst < 1 || !(s.Tokens >= 0) {
		return fmt.Errorf("invalid limit: rate %g, burst %d, tokens %g; the rate must be above 0 and the burst at least 1", s.Rate, s.Burst, s.Tokens)
	}
	return nil
}

func (s bucketState) encode() []byte {
	data, err := json.Marshal(s)
	if err != nil {
		panic(err) // validated numbers always encode
	}
	return data
}

func decodeBucket(data []byte) (s bucketState, err error) {
	if err = json.Unmarshal(data, &s); err == nil {
		err = s.validate()
	}
	if err != nil {
		return bucketState{}, invalid(err)
	}
	return s, nil
}
