package recipes

import (
	"context"
	"errors"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// A PendingTransaction is a transaction that a participant has yet to vote on or complete.
type PendingTransaction struct {
	ID           string
	Participants []string
	Payload      []byte
	Voted, Yes   bool // whether and how this participant voted
	Decision     Decision
}

// Pending returns a snapshot of the transactions for which participant has not called Done, sorted
// by node name. It scans every participant's transactions and ignores unrelated nodes. It fails if
// [client.Client.List] fails or one of this participant's transactions cannot be decoded.
func (t *TwoPhase) Pending(ctx context.Context, participant string) ([]PendingTransaction, error) {
	var found []PendingTransaction
	var next PendingTransaction
	var broken error // error from decoding next
	own := votePrefix + escapeName(participant)
	for e, err := range readTree(ctx, t.c, t.path, 2, linearizable) {
		if errors.Is(err, client.ErrNoNode) {
			return nil, nil
		} else if err != nil {
			return nil, failed("list", t.path, err)
		}
		transaction, part, below := strings.Cut(strings.TrimPrefix(e.Path, nodepath.Join(t.path, "")), "/")
		switch {
		case e.Path == t.path:
		case !below:
			var p transactionRecord
			p, broken = proposalOf(e.Path, e.Data, e.Stat)
			next = PendingTransaction{ID: unescapeName(transaction), Participants: p.Participants, Decision: p.Decision}
		case part == "payload": // sorted before the votes
			next.Payload = e.Data
		case part == own:
			if broken != nil {
				return nil, failed("list", nodepath.Join(t.path, transaction), broken)
			}
			next.Voted, next.Yes = len(e.Data) > 0, string(e.Data) == yesVote
			found = append(found, next)
		}
	}
	return found, nil
}
