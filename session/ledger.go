package session

// A Ledger accounts for the replies and tombstones that a [Table] retains. Its results must be the
// same on every replica. Negative sizes are refunds.
type Ledger interface {
	// ChargeReplies reports a change in a session's [Table.Excess].
	ChargeReplies(id ID, bytes int64)

	// Payer returns the account to charge for the tombstone of a session that has just ended, and
	// whether to keep the tombstone. Tombstones with a non-empty payer are not subject to
	// [TombstonesMax] and [TombstoneBytesMax], so other payers' tombstones cannot evict them.
	Payer(id ID, bytes int64) (payer string, keep bool)

	// ChargeTombstone reports that a tombstone was added or removed.
	ChargeTombstone(payer string, bytes int64)
}

// noLedger is the default Ledger. It charges nothing and keeps every tombstone.
type noLedger struct{}

func (noLedger) ChargeReplies(ID, int64)        {}
func (noLedger) Payer(ID, int64) (string, bool) { return "", true }
func (noLedger) ChargeTombstone(string, int64)  {}

// SetLedger makes l the table's ledger and charges it for the existing replies and tombstones.
func (t *Table) SetLedger(l Ledger) {
	t.ledger = l
	for _, e := range t.sessions {
		t.chargeReplies(e.id, e.replies.excess())
	}
	for _, g := range t.tombstones {
		l.ChargeTombstone(g.Payer, g.footprint())
	}
}

// Excess returns the bytes by which the memory for a session's unacknowledged replies, including
// the overhead per reply, exceeds [WindowShareBytes]. The first WindowShareBytes are not charged,
// because even a well-behaved client leaves its last few replies unacknowledged while it is idle.
func (t *Table) Excess(id ID) int64 {
	if e := t.sessions[id]; e != nil {
		return e.replies.excess()
	}
	return 0
}

func (t *Table) chargeReplies(id ID, bytes int64) {
	if bytes != 0 {
		t.ledger.ChargeReplies(id, bytes)
	}
}
