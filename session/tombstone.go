package session

// Tombstone is the immutable record of an ended session, which lets the client find out whether its
// last writes were applied. It is also the tombstone's snapshot record.
type Tombstone struct {
	ID      ID
	Secret  Secret
	Acked   Seq
	Last    Seq      // no later write was applied, and none will be
	Buried  Clock    // when the session ended
	Replies [][]byte // replies to writes (Acked, Last], in order; shared and immutable
	Payer   string   // see [Ledger]
}

// tombstone is a Tombstone with its cached size and hash.
type tombstone struct {
	Tombstone
	bytes int    // total size of the replies, including overhead
	hash  uint64 // this tombstone's contribution to Table.sum
}

func (g *tombstone) footprint() int64 { return int64(tombstoneOverheadBytes + g.bytes) }

// Tomb is the state of a session's writes, without the recorded replies.
type Tomb struct {
	Ended bool // the session has ended: writes after Last will never be applied
	Acked Seq  // replies through Acked were acknowledged and discarded
	Last  Seq  // the last write applied or permanently rejected
}

// Outcomes calls visit for each recorded reply of a live or tombstoned session, in order, starting
// at the write numbered from, until visit returns false. It reports false, without revealing why,
// if the session is unknown, its tombstone was removed (see [TombstoneKeepMS]) or the secret is
// wrong. The replies are shared and immutable. visit must not modify the table.
//
// If the session has ended, writes through Last were applied or permanently rejected, and later
// ones never will be applied.
func (t *Table) Outcomes(id ID, secret Secret, from Seq, visit func(Seq, []byte) bool) (Tomb, bool) {
	if e := t.sessions[id]; e != nil {
		if !e.secret.Equal(secret) {
			return Tomb{}, false
		}
		for seq := max(from, e.acked+1); seq <= e.last; seq++ {
			if !visit(seq, e.replies.at(int(seq-e.acked-1))) {
				break
			}
		}
		return Tomb{Acked: e.acked, Last: e.last}, true
	}
	g := t.tombstones[id]
	if g == nil || !g.Secret.Equal(secret) {
		return Tomb{}, false
	}
	for seq := max(from, g.Acked+1); seq <= g.Last; seq++ {
		if !visit(seq, g.Replies[seq-g.Acked-1]) {
			break
		}
	}
	return Tomb{Ended: true, Acked: g.Acked, Last: g.Last}, true
}

// Tombstones returns the number of tombstones.
func (t *Table) Tombstones() int { return len(t.tombstones) }

// keepTombstone adds a tombstone for a session that was just removed, if the ledger allows it. It
// evicts the oldest tombstones without a payer to stay within the limits.
func (t *Table) keepTombstone(e *entry) {
	// Clear the entry's replies on return. The B-trees can retain a stale pointer to a removed
	// entry, which would otherwise keep the replies from being garbage collected.
	defer func() { e.replies = replies{} }()
	payer, keep := t.ledger.Payer(e.id, int64(tombstoneOverheadBytes+e.replies.footprint()))
	if !keep {
		return
	}
	t.addTombstone(&tombstone{Tombstone: Tombstone{
		ID: e.id, Secret: e.secret, Acked: e.acked, Last: e.last, Buried: t.clock, Replies: e.replies.all(), Payer: payer,
	}})
	for t.evictable.Len() > t.tombstonesMax || t.tombstoneBytes > t.tombstoneBytesMax {
		oldest, _ := t.evictable.Min()
		t.dropTombstone(oldest)
	}
}

func (t *Table) addTombstone(g *tombstone) {
	for _, reply := range g.Replies {
		g.bytes += len(reply) + tombstoneReplyBytes
	}
	g.hash = hashTombstone(&g.Tombstone)
	t.tombstones[g.ID] = g
	t.tombstonesByEnd.Set(g)
	if g.Payer == "" {
		t.evictable.Set(g)
		t.tombstoneBytes += g.bytes
	}
	t.ledger.ChargeTombstone(g.Payer, g.footprint())
	t.sum += g.hash
}

func (t *Table) dropTombstone(g *tombstone) {
	delete(t.tombstones, g.ID)
	t.tombstonesByEnd.Delete(g)
	if g.Payer == "" {
		t.evictable.Delete(g)
		t.tombstoneBytes -= g.bytes
	}
	t.ledger.ChargeTombstone(g.Payer, -g.footprint())
	t.sum -= g.hash
	g.Replies = nil // see keepTombstone
}

// dropOldTombstones removes tombstones that are older than retention, at most TombstonesPerAdvance of
// them.
func (t *Table) dropOldTombstones(retention Clock) {
	for range TombstonesPerAdvance {
		g, ok := t.tombstonesByEnd.Min()
		if !ok || g.Buried+retention > t.clock {
			return
		}
		t.dropTombstone(g)
	}
}
