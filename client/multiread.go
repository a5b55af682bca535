package client

import (
	"context"
	"fmt"
	"strconv"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A ReadOp is one read in a [Client.MultiRead].
type ReadOp struct{ read wire.Read }

// GetOf reads a node's data and stat.
func GetOf(path string) ReadOp { return ReadOp{wire.Read{Kind: wire.Get, Path: path}} }

// ExistsOf reads the stat of a node that may be absent.
func ExistsOf(path string) ReadOp { return ReadOp{wire.Read{Kind: wire.Exists, Path: path}} }

// ChildrenOf reads a node's stat and first page of children.
func ChildrenOf(path string) ReadOp { return ReadOp{wire.Read{Kind: wire.Children, Path: path}} }

// A ReadResult is the outcome of one [ReadOp].
type ReadResult struct {
	Data     []byte   // for GetOf
	Stat     Stat     // node's metadata
	Children []string // for ChildrenOf; sorted
	More     bool     // for ChildrenOf; whether ChildrenPage would return more children
	Err      error    // an [*Error], typically ErrNoNode, if this read failed
}

// MultiRead performs reads against a single snapshot and returns its zxid (T-8). Individual reads
// fail independently, through their results. The call itself can fail with [ErrTooMany],
// [ErrTooLarge] (combined result size), [ErrNotReached] or [ErrBadArguments].
func (c *Client) MultiRead(ctx context.Context, reads []ReadOp, opts ...ReadOption) ([]ReadResult, Zxid, error) {
	const name = "multi-read"
	o := c.readOptions(opts)
	if why := o.wrong(wire.MultiRead); why != "" {
		return nil, 0, &Error{Code: wire.CodeBadArguments, Op: name, Detail: why}
	}
	if len(reads) > wire.ReadsMax {
		return nil, 0, &Error{Code: wire.CodeTooMany, Op: name,
			Detail: strconv.Itoa(len(reads)) + " reads, the limit is " + strconv.Itoa(wire.ReadsMax) + "; split them"}
	}
	r := wire.Request{Kind: wire.MultiRead, Level: o.level, AtLeast: o.atLeast, Reads: make([]wire.Read, len(reads))}
	for i, read := range reads {
		real, wrong := c.root.path(read.read.Path)
		if wrong != nil {
			err := invalid(read.read.Kind.String(), wrong)
			err.Index, err.multi = i, true
			return nil, 0, err
		}
		r.Reads[i] = wire.Read{Kind: read.read.Kind, Path: real}
	}
	cl := c.newCall(&r)
	if err := c.ask(ctx, cl, name, "", &o); err != nil {
		return nil, 0, err
	}
	zxid := cl.Zxid
	results := make([]ReadResult, 0, len(reads))
	var broken error
	err := wire.DecodeMultiRead(cl.Result, func(code Code, part []byte) {
		if len(results) < len(reads) && broken == nil {
			var result ReadResult
			result, broken = c.readResult(reads[len(results)].read, code, part)
			results = append(results, result)
		}
	})
	if err == nil {
		err = broken
	}
	if err == nil && len(results) != len(reads) {
		err = fmt.Errorf("%d results for %d reads", len(results), len(reads))
	}
	if err := c.decoded(cl, name, "", err); err != nil {
		return nil, 0, err
	}
	return results, zxid, nil
}

// readResult decodes the result of one read. It returns an error only if decoding fails; a failed
// read is reported in r.Err.
func (c *Client) readResult(read wire.Read, code Code, part []byte) (r ReadResult, err error) {
	switch {
	case code != wire.CodeOK:
		var f wire.Failure
		f, err = wire.DecodeFailure(part)
		f.Path = c.root.out(f.Path)
		r.Err = (&serviceError{code, f}).of(read.Kind.String(), read.Path, znode.Guard{})
	case read.Kind == wire.Get:
		r.Data, r.Stat, err = wire.DecodeGot(part)
	case read.Kind == wire.Exists:
		r.Stat, err = wire.DecodeStat(part)
	default:
		r.More, r.Stat, err = wire.DecodeChildren(part, func(e wire.Entry) { r.Children = append(r.Children, e.Name) })
	}
	return r, err
}
