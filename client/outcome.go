package client

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A WriteID permanently identifies a write by session and sequence number. It includes the session
// password, which is required to query the outcome.
//
// Its text form ([WriteID.MarshalText]) therefore grants control of a live session and must be kept
// secret. It is redacted by fmt, even when nested, and by slog when logged directly, but not by
// encoders such as encoding/json.
type WriteID struct {
	session session.ID
	secret  secret
	seq     session.Seq
	kind    wire.Kind
}

// writeFieldBytes is the length of the fields of a WriteID's token.
const writeFieldBytes = 8 + wire.PasswordBytes + 8 + 1

// WriteOf returns the ID of the write that failed with err, for use with [Client.Outcome]. It
// reports true only for an [Unknown] write, or an abandoned one that may still be applied. Writes
// in a [Handover.Lasting] session have no ID, because processes may reuse sequence numbers.
func WriteOf(err error) (WriteID, bool) {
	var write *WriteID
	if e, ok := errors.AsType[*WaitError](err); ok {
		write = e.write
	} else if e, ok := errors.AsType[*Error](err); ok {
		write = e.write
	}
	if write == nil {
		return WriteID{}, false
	}
	return *write, true
}

// writeID returns the ID of w, or nil if w has no session.
func writeID(w *machine.Write) *WriteID {
	if w.Session == 0 {
		return nil
	}
	return &WriteID{w.Session, secretOf(w.Password), w.Seq, w.Kind}
}

// IsZero reports whether w is empty.
func (w WriteID) IsZero() bool { return w.session == 0 }

// Session returns the session that made the write.
func (w WriteID) Session() SessionID { return w.session }

// String formats w without its secret, as in "create 12 of session 0x1f".
func (w WriteID) String() string { return fmt.Sprintf("%v %d of session %v", w.kind, w.seq, w.session) }

// Format prints w without its secret, regardless of verb.
func (w WriteID) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, w.String()) }

// LogValue redacts the secret, which slog handlers would otherwise marshal.
func (w WriteID) LogValue() slog.Value { return slog.StringValue(w.String()) }

// MarshalText encodes w, including its secret, for storage or transfer.
func (w WriteID) MarshalText() ([]byte, error) {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, writeFieldBytes), uint64(w.session))
	password := w.secret.password()
	b = append(b, password[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(w.seq))
	return seal(writeToken, append(b, byte(w.kind))), nil
}

// UnmarshalText parses the output of [WriteID.MarshalText]. Errors wrap [ErrBadToken].
func (w *WriteID) UnmarshalText(text []byte) error {
	b, err := unseal(writeToken, text, writeFieldBytes)
	if err != nil {
		return fmt.Errorf("write id: %w", err)
	}
	*w = WriteID{session: session.ID(binary.BigEndian.Uint64(b)), secret: secretOf(wire.Password(b[8 : 8+wire.PasswordBytes]))}
	b = b[8+wire.PasswordBytes:]
	w.seq, w.kind = session.Seq(binary.BigEndian.Uint64(b)), wire.Kind(b[8])
	return nil
}

// A Fate indicates whether a write was applied.
type Fate uint8

const (
	// FateApplied means that the write was applied. [Outcome] contains its result.
	FateApplied Fate = iota + 1
	// FateRefused means that the write was rejected without effect. [Outcome].Err contains its
	// error.
	FateRefused
	// FateNever means that the write was not applied and never will be, because its session ended
	// or its caller stopped waiting first.
	FateNever
	// FateOpen means that the write is not yet applied, but its session is alive and it may still
	// arrive.
	FateOpen
)

// String returns the fate in lower case.
func (f Fate) String() string {
	switch f {
	case FateApplied:
		return "applied"
	case FateRefused:
		return "refused"
	case FateNever:
		return "never applied"
	case FateOpen:
		return "open"
	}
	return "unknown"
}

// An Outcome is a write's fate and original result. Err is set for [FateRefused], and the other
// result fields for [FateApplied].
type Outcome struct {
	Fate Fate
	Zxid Zxid  // the write's transaction, or the preceding transaction for a no-op
	Err  error // an [*Error] with the code, path and reason, but not the request's arguments

	Result           // for a single operation, such as Create or Set
	Results []Result // for Multi and Txn
	Held    bool     // for Txn; whether all conditions held
	Failed  int      // for Txn; index of the first false condition, or -1
}

// Outcome looks up the outcome of the write w, which may have been made by any session. The lookup
// works until ten minutes after that session ends, or less if the cluster runs out of space for
// outcomes. Paths are relative to c's root.
//
// Besides the usual read errors, it returns [ErrNoSession] if the session's record has been
// discarded, and [ErrForgotten] if the result was discarded because the writer had received it.
func (c *Client) Outcome(ctx context.Context, w WriteID) (Outcome, error) {
	const name = "outcome"
	if w.IsZero() {
		return Outcome{}, &Error{Code: wire.CodeBadArguments, Op: name, Detail: "empty write id"}
	}
	cl := c.newCall(&wire.Request{Kind: wire.Outcomes, Target: w.session, Password: w.secret.password(), FromSeq: w.seq})
	if err := c.do(ctx, cl, name, ""); err != nil {
		return Outcome{}, explain(err, name, "", znode.Guard{})
	}
	var out Outcome
	var broken error
	head, err := wire.DecodeOutcomes(cl.Result, func(seq session.Seq, code Code, zxid Zxid, result []byte) {
		if seq == w.seq {
			out, broken = c.outcome(w.kind, code, zxid, result)
		}
	})
	if err == nil {
		err = broken
	}
	switch err := c.decoded(cl, name, w.String(), err); {
	case err != nil:
		return Outcome{}, err
	case out.Fate != 0:
		return out, nil
	case w.seq > head.Last && head.Ended:
		return Outcome{Fate: FateNever}, nil
	case w.seq > head.Last:
		return Outcome{Fate: FateOpen}, nil
	}
	return Outcome{}, &Error{
		Code: wire.CodeForgotten, Op: name, Detail: w.String() + " was acknowledged; the service retains only results that the client has not received",
	}
}

// outcome decodes the recorded reply to a write.
func (c *Client) outcome(kind wire.Kind, code Code, zxid Zxid, result []byte) (Outcome, error) {
	if code != wire.CodeOK {
		f, err := wire.DecodeFailure(result)
		if code == wire.CodeBadArguments && f.Path == machine.RevokedPath {
			return Outcome{Fate: FateNever}, err
		}
		f.Path = c.root.out(f.Path)
		return Outcome{Fate: FateRefused, Err: (&serviceError{code, f}).of(kind.String(), f.Path, znode.Guard{})}, err
	}
	out, err := Outcome{Fate: FateApplied, Zxid: zxid}, error(nil)
	several := func(r znode.Result) { out.Results = append(out.Results, c.result(&r)) }
	switch kind {
	case wire.Create:
		out.Path, out.Stat, out.Existed, err = wire.DecodeCreated(result)
	case wire.Set:
		out.Stat, err = wire.DecodeStat(result)
	case wire.Incr:
		out.Count, out.Stat, err = wire.DecodeIncremented(result)
		out.Existed = out.Stat.Version > 0
	case wire.DeleteTree:
		out.Count, err = wire.DecodeDeleted(result)
	case wire.CopyTree, wire.MoveTree:
		out.Path, out.Stat, out.Count, err = wire.DecodeCopied(result)
	case wire.Multi:
		err = wire.DecodeMulti(result, several)
	case wire.Txn:
		out.Held, out.Failed, err = wire.DecodeTxn(result, several)
		if out.Held {
			out.Failed = -1
		}
	}
	if out.Path != "" {
		out.Path = c.root.out(out.Path)
	}
	return out, err
}
