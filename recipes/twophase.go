package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

const (
	// participantsMax is the participant limit of a [TwoPhase]. The commit checks every vote and
	// writes the decision in one transaction, which allows 1000 operations.
	participantsMax = 990

	// decisionPollInterval is how often a [TwoPhase] rereads a node that it cannot watch.
	decisionPollInterval = time.Second
)

// TwoPhase implements two-phase commit: either all participants apply a transaction to their
// resources or none does, despite crashes. The service stores all durable state and any process can
// perform any step, so a failed coordinator does not block progress.
//
//	/transfers                  container
//	/transfers/4711             persistent: participants and write-once decision, as JSON
//	/transfers/4711/payload     persistent, optional
//	/transfers/4711/vote-north  persistent: "yes", "no" or empty; deleted by north's Done
//	/transfers/4711/vote-south
//
// The protocol is:
//
//   - The coordinator calls [TwoPhase.Begin] and sends the ID to the participants.
//   - Each participant prepares durably to either commit or roll back, then calls [TwoPhase.Vote].
//   - [TwoPhase.Decide] collects the votes and records the decision.
//   - Each participant calls [TwoPhase.Await], applies the decision and calls [TwoPhase.Done]. The
//     last Done deletes the transaction.
//   - After a crash, a participant finds its unfinished work with [TwoPhase.Pending], and a
//     coordinator calls Decide again.
//
// Votes and the decision are immutable, and all processes see the same decision. A commit is
// recorded atomically with a check that every vote is yes.
//
// Voting has no built-in timeout; call [TwoPhase.Abort] to stop waiting. A participant that voted
// yes is blocked until it can read the decision. Applying the decision must be idempotent, because
// the participant may crash before Done. If a participant never recovers, another process must
// apply the decision and call Done on its behalf.
//
// Every step is safe to retry. Never reuse an ID, or a delayed message may be attributed to the new
// transaction.
//
// Begin and the decision cost one write each, Vote a read and a write, and Done two reads and a
// write. Await uses one watch and wakes once; Decide reads the missing votes together, and wakes
// about log n times for n participants. If the watch limit is reached, Await and Decide poll once a
// second instead. Begin reserves the space for the decision, so recording the decision needs no
// additional space.
//
// A TwoPhase is stateless and safe for concurrent use. Unlike the recipe in ZooKeeper's
// documentation, it includes recovery.
type TwoPhase struct {
	c    *client.Client
	path string
}

// NewTwoPhase returns the TwoPhase at path, which need not exist. It does not contact the service.
func NewTwoPhase(c *client.Client, path string) *TwoPhase { return &TwoPhase{c: c, path: path} }

// A Decision is the outcome of a [TwoPhase] transaction.
type Decision string

const (
	Undecided Decision = ""
	Committed Decision = "committed" // all participants commit
	Aborted   Decision = "aborted"   // all participants roll back
)

var (
	// ErrVoted means that the participant already cast the opposite vote.
	ErrVoted = errors.New("already cast a different vote")

	// ErrUndecided means that the transaction has no decision yet.
	ErrUndecided = errors.New("not decided yet")
)

// Names and data of the votes' nodes.
const votePrefix, yesVote, noVote = "vote-", "yes", "no"

// decisionBytes is the padding of an undecided record, so that a decision needs no more space.
const decisionBytes = len(`,"decision":""`) + len(Committed)

// transactionRecord is the data of a transaction's node, with its path and zxids.
type transactionRecord struct {
	Participants []string `json:"participants"`
	Decision     Decision `json:"decision,omitempty"`

	path         string
	czxid, mzxid client.Zxid
	ctimeMS      int64
}

// Begin durably creates a transaction with 1 to 990 participants, named by distinct UTF-8 strings,
// and a payload of at most 1 MiB. It fails with [client.ErrNodeExists] if id is in use, possibly by
// this coordinator before a crash, [client.ErrBadArguments], or an error from
// [client.Client.Create].
func (t *TwoPhase) Begin(ctx context.Context, id string, participants []string, payload []byte) error {
	path := t.transaction(id)
	for _, p := range participants {
		if !utf8.ValidString(p) {
			return failed("begin", path, fmt.Errorf("%w: participant %q is not UTF-8", client.ErrBadArguments, p))
		}
	}
	n := len(slices.Compact(slices.Sorted(slices.Values(participants))))
	if n == 0 || n < len(participants) || n > participantsMax {
		return failed("begin", path, fmt.Errorf("%w: %d participants, %d distinct; want 1 to %d without duplicates", client.ErrBadArguments, len(participants), n, participantsMax))
	}
	data, err := json.Marshal(transactionRecord{Participants: participants})
	if err != nil {
		return failed("begin", path, err)
	}
	data = append(data, strings.Repeat(" ", decisionBytes)...)
	ops := []client.Op{client.CreateOp(path, data, client.ContainerParents())}
	if len(payload) > 0 {
		ops = append(ops, client.CreateOp(nodepath.Join(path, "payload"), payload))
	}
	for _, p := range participants {
		ops = append(ops, client.CreateOp(vote(path, p), nil))
	}
	_, err = t.c.Multi(ctx, ops...)
	return failed("begin", path, err)
}

// Vote durably records a participant's vote. A no vote aborts immediately; after a yes vote the
// participant must await the decision. On [client.ErrSessionExpired], retry in the new session,
// because the others are waiting for the vote.
//
// Vote returns [ErrVoted] if it contradicts an earlier vote, and [client.ErrNoNode] for an unknown
// participant or a missing transaction, which may have been aborted and deleted. Other errors come
// from [client.Client.Set].
func (t *TwoPhase) Vote(ctx context.Context, id, participant string, yes bool) error {
	path := t.transaction(id)
	for {
		err := t.vote(ctx, path, participant, yes)
		// Retry if a decision, or another vote for this participant, was written first.
		if !errors.Is(err, client.ErrMismatch) {
			return failed("vote", path, err)
		}
	}
}

func (t *TwoPhase) vote(ctx context.Context, path, participant string, yes bool) error {
	own, text := vote(path, participant), noVote
	if yes {
		text = yesVote
	}
	reads, _, err := t.c.MultiRead(ctx, []client.ReadOp{client.GetOf(path), client.GetOf(own)}, linearizable)
	if err = errors.Join(err, firstError(reads)); err != nil {
		return err
	}
	switch string(reads[1].Data) {
	case text:
		return nil
	case "":
	default:
		return ErrVoted
	}
	p, err := proposalOf(path, reads[0].Data, reads[0].Stat)
	if err != nil {
		return err
	}
	set := client.SetOp(own, []byte(text), client.IfMzxid(reads[1].Stat.Mzxid))
	if yes || p.Decision != Undecided {
		_, err = t.c.Multi(ctx, p.check(), set)
		return err
	}
	return t.writeDecision(ctx, p, Aborted, set)
}

func firstError(reads []client.ReadResult) error {
	for _, r := range reads {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}

// Decide returns the decision, first waiting for the votes and recording it if necessary. Any
// number of processes may call it concurrently. If ctx is done first, it returns ctx's cause; call
// [TwoPhase.Abort] to give up on missing votes. It returns [client.ErrNoNode] if the transaction
// does not exist, possibly because all participants are done.
func (t *TwoPhase) Decide(ctx context.Context, id string) (Decision, error) {
	d, err := t.awaitDecision(ctx, t.transaction(id), t.decide)
	return d, failed("decide", t.transaction(id), err)
}

// Await blocks until another caller records the decision. A participant cannot miss the decision,
// which is retained until it calls Done. Await returns ctx's cause if ctx is done first, and
// otherwise fails like [TwoPhase.Decide].
func (t *TwoPhase) Await(ctx context.Context, id string) (Decision, error) {
	d, err := t.awaitDecision(ctx, t.transaction(id), func(ctx context.Context, _ transactionRecord, changed wakeup) error {
		select {
		case <-changed.events:
			return nil
		case <-changed.poll:
			return nil
		case <-ctx.Done():
			return contextError(ctx)
		}
	})
	return d, failedWaiting(t.c, "await", t.transaction(id), err)
}

// awaitDecision returns the decision for the transaction at path. While it is undecided,
// awaitDecision calls step, which returns when another read is worthwhile. If the session expires,
// the watch on the transaction ends and step returns. The next read then returns the current state
// or an error.
func (t *TwoPhase) awaitDecision(
	ctx context.Context, path string, step func(context.Context, transactionRecord, wakeup) error,
) (Decision, error) {
	var first origin
	for {
		var p transactionRecord
		n, changed, err := t.getAndWatch(ctx, path)
		if err == nil {
			p, err = proposalOf(path, n.Data, n.Stat)
		}
		if err != nil {
			closeWatch(changed.watch)
			if readAgain(ctx, t.c, err) {
				continue
			}
			return Undecided, err
		}
		if !first.matches(origin{p.czxid, p.ctimeMS}) {
			p.Decision, err = Undecided, &Error{Op: "read", Path: path, Err: client.ErrNoNode, Detail: "another transaction uses its id now"}
		} else if p.Decision == Undecided {
			err = step(ctx, p, changed)
		}
		closeWatch(changed.watch)
		// This also retries a write whose response was lost when the session expired.
		if readAgain(ctx, t.c, err) {
			continue
		}
		if err != nil || p.Decision != Undecided {
			return p.Decision, err
		}
	}
}

// decide aborts on a no vote and commits if all votes are yes. If a vote is missing, it waits for
// that vote or for another process to decide.
func (t *TwoPhase) decide(ctx context.Context, p transactionRecord, changed wakeup) error {
	var unknown []string
	var checks []client.Op
	for _, participant := range p.Participants {
		path := vote(p.path, participant)
		unknown = append(unknown, path)
		checks = append(checks, client.CheckOp(path, client.IfData([]byte(yesVote))))
	}
	for len(unknown) > 0 {
		missing, refused, err := t.readVotes(ctx, unknown)
		if err != nil {
			return err
		}
		if refused {
			return ignoreConflict(t.writeDecision(ctx, p, Aborted))
		}
		unknown = missing
		if len(missing) > 0 {
			// Wait for a random participant. Whatever the voting order, on average half of the
			// others will have voted by then.
			text, err := t.awaitVote(ctx, missing[rand.N(len(missing))], changed)
			if err != nil || text == "" {
				return err
			}
		}
	}
	return ignoreConflict(t.writeDecision(ctx, p, Committed, checks...))
}

// readVotes returns the paths whose vote is still missing. refused reports that some vote is not
// yes.
func (t *TwoPhase) readVotes(ctx context.Context, paths []string) (missing []string, refused bool, err error) {
	reads := make([]client.ReadOp, len(paths))
	for i, path := range paths {
		reads[i] = client.GetOf(path)
	}
	// A local read suffices after the caller's linearizable read.
	votes, _, err := t.c.MultiRead(ctx, reads, local)
	for i, v := range votes {
		switch {
		case v.Err != nil && !errors.Is(v.Err, client.ErrNoNode):
			return nil, false, v.Err
		case len(v.Data) == 0:
			missing = append(missing, paths[i])
		case string(v.Data) != yesVote:
			return nil, true, nil
		}
	}
	return missing, false, err
}

// awaitVote waits for a participant's vote and returns it. It returns "" if the transaction may
// have changed first.
func (t *TwoPhase) awaitVote(ctx context.Context, path string, changed wakeup) (string, error) {
	for {
		n, voted, err := t.getAndWatch(ctx, path)
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return "", err
		}
		if len(n.Data) > 0 {
			closeWatch(voted.watch)
			return string(n.Data), nil
		}
		select {
		case <-voted.events:
			// This channel is nil if the vote's node was deleted, because no watch was set. Only
			// Done deletes a vote, and only after the decision is recorded. The transaction's node
			// has therefore changed, and one of the cases on changed fires.
			continue
		case <-voted.poll:
			continue
		case <-changed.events:
		case <-changed.poll:
		case <-ctx.Done():
			err = contextError(ctx)
		}
		closeWatch(voted.watch)
		if errors.Is(err, client.ErrNoNode) {
			err = nil
		}
		return "", err
	}
}

// A wakeup signals when to reread a node: on a watch event or, without a watch, on a poll timer.
type wakeup struct {
	watch  *client.Watch
	events <-chan client.Event
	poll   <-chan time.Time
}

// getAndWatch reads and watches a node. At the watch limit it falls back to polling, so that a
// transaction in progress can still finish.
func (t *TwoPhase) getAndWatch(ctx context.Context, path string) (client.Node, wakeup, error) {
	var w wakeup
	n, err := t.c.Get(ctx, path, linearizable, client.WithWatch(&w.watch))
	if errors.Is(err, client.ErrTooMany) {
		n, err = t.c.Get(ctx, path, linearizable)
		w.poll = time.After(decisionPollInterval)
	} else if w.watch != nil {
		w.events = w.watch.C()
	}
	return n, w, err
}

// Abort aborts the transaction if it is undecided and returns the final decision. A [Committed]
// result must still be applied. It fails like [TwoPhase.Decide].
func (t *TwoPhase) Abort(ctx context.Context, id string) (Decision, error) {
	d, err := t.awaitDecision(ctx, t.transaction(id), func(ctx context.Context, p transactionRecord, _ wakeup) error {
		return ignoreConflict(t.writeDecision(ctx, p, Aborted))
	})
	return d, failed("abort", t.transaction(id), err)
}

// writeDecision atomically writes d and applies also, if the transaction is unchanged since p was
// read.
func (t *TwoPhase) writeDecision(ctx context.Context, p transactionRecord, d Decision, also ...client.Op) error {
	p.Decision = d
	data, err := json.Marshal(p)
	if err != nil {
		return err
	}
	_, err = t.c.Multi(ctx, append(also, client.SetOp(p.path, data, client.IfMzxid(p.mzxid)))...)
	return err
}

// ignoreConflict discards the error from a write that lost a race. The next read shows the winner.
func ignoreConflict(err error) error {
	if errors.Is(err, client.ErrMismatch) || errors.Is(err, client.ErrNoNode) {
		return nil
	}
	return err
}

// Done records that participant has applied the decision, removing the transaction from its
// [TwoPhase.Pending] list. The last Done deletes the transaction. Repeated calls have no effect.
// Done fails with [ErrUndecided], or [client.ErrNoNode] for an unknown participant.
func (t *TwoPhase) Done(ctx context.Context, id, participant string) error {
	path := t.transaction(id)
	p, err := t.read(ctx, path)
	switch {
	case errors.Is(err, client.ErrNoNode):
		return nil
	case err != nil:
		return failed("done", path, err)
	case !slices.Contains(p.Participants, participant):
		return &Error{Op: "done", Path: path, Err: client.ErrNoNode, Detail: participant + " does not participate"}
	case p.Decision == Undecided:
		return failed("done", path, ErrUndecided)
	}
	for gone := false; err == nil && !gone; {
		gone, err = t.removeParticipant(ctx, p, participant)
	}
	return failed("done", path, ignoreConflict(err))
}

// removeParticipant deletes a participant's vote, or the whole transaction if it is the last
// participant. It returns false if it must be retried.
func (t *TwoPhase) removeParticipant(ctx context.Context, p transactionRecord, participant string) (bool, error) {
	names, _, err := t.c.Children(ctx, p.path, local)
	if err != nil {
		return false, err
	}
	others := slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, votePrefix) || name == votePrefix+escapeName(participant)
	})
	if len(others) == 0 { // no other vote can appear, because only Begin creates them
		_, err := t.c.DeleteTree(ctx, p.path, client.IfCzxid(p.czxid))
		return true, err
	}
	// Delete only this vote, provided that another participant's vote remains; otherwise this
	// participant is the last and must delete the whole transaction. Check a randomly chosen vote.
	// Many participants may finish at once, and if all checked the same vote, its deletion would
	// make all of them retry.
	done, err := t.c.Txn(ctx, client.If(client.CheckOp(nodepath.Join(p.path, others[rand.N(len(others))]))).
		Then(p.check(), client.DeleteOp(vote(p.path, participant))))
	return done.Held, err
}

func (t *TwoPhase) read(ctx context.Context, path string) (transactionRecord, error) {
	n, err := t.c.Get(ctx, path, linearizable)
	if err != nil {
		return transactionRecord{}, err
	}
	return proposalOf(path, n.Data, n.Stat)
}

func proposalOf(path string, data []byte, stat client.Stat) (transactionRecord, error) {
	p := transactionRecord{path: path, czxid: stat.Czxid, mzxid: stat.Mzxid, ctimeMS: stat.CtimeMS}
	err := json.Unmarshal(data, &p)
	return p, err
}

func (p transactionRecord) check() client.Op { return client.CheckOp(p.path, client.IfCzxid(p.czxid)) }

// transaction returns the path of a transaction.
func (t *TwoPhase) transaction(id string) string { return nodepath.Join(t.path, escapeName(id)) }

// vote returns the path of a participant's vote.
func vote(path, participant string) string {
	return nodepath.Join(path, votePrefix+escapeName(participant))
}
