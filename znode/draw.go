package znode

import (
	"math"
	"strconv"
	"strings"
)

// bucket is the data of a token bucket, which recipes.RateLimiter writes as JSON:
//
//	{"rate":10,"burst":20,"limit":0,"tokens":3.5,"taken":1042,"clock_ms":1767225600000}
//
// Clients refill the bucket by their own clocks, so the tree interprets only the tokens and taken
// fields.
type bucket struct {
	settings string  // the JSON text before the tokens field
	tokens   float64 // a lower bound on the tokens left after the latest draw
	taken    int64   // all tokens ever drawn
	rest     string  // the JSON text after the taken field
}

const (
	tokensField = `,"tokens":`
	takenField  = `,"taken":`

	// bucketBytesMax limits the size of an encoded bucket. It allows for the longest numbers.
	bucketBytesMax = 1 << 10
)

func parseBucket(data []byte) (bucket, bool) {
	if len(data) > bucketBytesMax {
		return bucket{}, false
	}
	settings, text, _ := strings.Cut(string(data), tokensField)
	level, text, _ := strings.Cut(text, takenField)
	rest := strings.TrimLeft(text, "0123456789")
	tokens, tokensErr := strconv.ParseFloat(level, 64)
	taken, takenErr := strconv.ParseInt(text[:len(text)-len(rest)], 10, 64)
	valid := tokensErr == nil && takenErr == nil && tokens >= 0 && tokens <= math.MaxInt64
	return bucket{settings, tokens, taken, rest}, valid
}

func (b bucket) encode() []byte {
	tokens := strconv.FormatFloat(b.tokens, 'f', -1, 64)
	return []byte(b.settings + tokensField + tokens + takenField + strconv.FormatInt(b.taken, 10) + b.rest)
}

// draw applies an OpDraw to n. op.Data is the bucket that the client would store if no other client
// had taken tokens since it read the node. draw subtracts the tokens that other clients did take,
// which saves the client from rereading the node and retrying.
func (t *Tree) draw(txn Txn, op *Op, n *Node, changes []Change) (Result, []Change, *Error) {
	fail := func(code Code, detail string) (Result, []Change, *Error) {
		return Result{}, nil, &Error{Code: code, Path: op.Path, Detail: detail}
	}
	proposed, valid := parseBucket(op.Data)
	if !valid || op.Delta < 1 || op.Delta > proposed.taken {
		return fail(CodeBadArguments, "invalid token bucket or number of tokens")
	}
	stored, valid := parseBucket(n.Data())
	byOthers := stored.taken - (proposed.taken - op.Delta)
	if !valid || stored.settings != proposed.settings || byOthers < 0 || stored.taken > math.MaxInt64-op.Delta {
		return fail(CodeMismatch, "the token bucket was replaced; read it again")
	}
	merged := proposed
	merged.tokens = max(proposed.tokens-float64(byOthers), stored.tokens-float64(op.Delta))
	merged.taken = stored.taken + op.Delta
	if merged.tokens < 0 {
		return fail(CodeMismatch, "other clients have drawn the tokens")
	}
	next := n.withData(txn, &Op{Data: merged.encode()})
	t.do(step{old: n, new: next})
	return Result{Path: op.Path, Kind: OpDraw, Stat: next.Stat(), Existed: true, Data: next.Data()},
		append(changes, Change{Type: DataChanged, Path: n.at.path, Old: n, New: next}), nil
}
