package state

import (
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Begin starts applying an entry and returns its number of commands; each [State.Step] applies one.
// entry must not be modified until the last Step, and is not retained afterwards. An entry that
// cannot be decoded or violates its [Order] has no commands.
func (s *State) Begin(entry []byte) (Header, int) {
	s.decoder.Reset(entry)
	s.reaped, s.join = "", join{}
	var err error
	s.header, s.left, s.capacity, err = decodeHeader(&s.decoder)
	if err != nil {
		return Header{}, 0
	}
	if s.has(feature.Pipelined) && !s.positions.admit(s.header) {
		s.left = 0
	}
	s.uploads.hear(s.header, s.sessions.Clock())
	return s.header, s.left
}

// Step applies the entry's next command and returns its effects in the order that clients must see
// them. The slice is valid until the next Step; see [Effect] for its fields. A truncated or unknown
// command has no effect on any replica. A newer release may have proposed it, so a new kind of
// command requires a new [Level].
func (s *State) Step() []Effect {
	s.effects, s.replacedACLs = s.effects[:0], nil
	// Drop the references to nodes, including those left by a command that failed.
	clear(s.changes)
	if cap(s.changes) > changesKeepMax {
		s.changes = nil
	}
	s.changes = s.changes[:0]
	s.results = s.results[:0]
	if cap(s.results) > changesKeepMax {
		s.results = nil
	}
	if s.left == 0 || s.decoder.Err() != nil {
		return nil
	}
	s.left--
	if s.refounding {
		s.finishRefounding()
	}
	d := &s.decoder
	fields := d.Array(1, wire.FieldsMax)
	kind, want := commandKind(d.Uint8()), 0
	if kind > commandRaise && !s.has(feature.ZooKeeper) || kind > commandIdentify && !s.has(feature.Observers) ||
		kind > commandObserve && !s.has(feature.Migration) || kind > commandMigrate && !s.has(feature.Etcd) ||
		kind > commandEtcd && !s.has(feature.Heads) || kind > commandElected && !s.has(feature.Parts) {
		kind = 0 // at this level, treat the command as unknown, as earlier releases do
	}
	joined := s.join
	s.join = join{}
	switch kind {
	case commandWrite:
		want = 4
		id, refusal, request := session.ID(d.Uint()), wire.Code(d.Int()), d.Bytes()
		var attempt session.Attempt
		if fields > want {
			want++
			attempt = session.Attempt(d.Uint())
		}
		var hash fingerprint
		if fields > want && s.has(feature.Fingerprints) {
			want++
			hash = decodeFingerprint(d)
		}
		if d.Err() == nil && (attempt == 0 || !s.overtaken(id, attempt)) {
			s.writeJoined(joined, id, refusal, request, false, hash)
		}
	case commandOpen:
		want = 4
		number, o := d.Uint(), session.Open{Secret: decodeSecret(d), TimeoutMS: d.Int()}
		if fields > want { // the field is missing if the name is empty, and in old entries
			want++
			o.Name = decodeName(d)
		}
		var who access.Identity
		if fields > want {
			want++
			who = d.Identity()
		}
		if d.Err() == nil {
			s.open(number, o, who)
		}
	case commandAttach:
		want = 4
		id, secret, attempt := session.ID(d.Uint()), decodeSecret(d), session.Attempt(d.Uint())
		var who access.Identity
		if fields > want {
			want++
			who = d.Identity()
		}
		var name string
		if fields > want && s.has(feature.Accounts) {
			want++
			name = decodeName(d)
		}
		if d.Err() == nil {
			s.attach(id, secret, attempt, who, name)
		}
	case commandExpire:
		want = 3
		id, attempt := session.ID(d.Uint()), session.Attempt(d.Uint())
		if d.Err() == nil && !s.serves() {
			// The session cannot expire while a migration keeps the cluster from serving clients.
			// Detach it instead, because its server will not propose the expiry again.
			s.sessions.Detach(id, attempt)
		} else if d.Err() == nil && s.sessions.Expire(id, attempt) {
			s.endSession(id, wire.CodeSessionExpired, "no heartbeat within the session timeout")
		}
	case commandBeat:
		want = 3
		number, lowDisk := d.Uint(), d.Bool()
		if d.Err() == nil {
			s.beat(number, lowDisk)
		}
	case commandAdvance:
		want = 5
		from, to, mark := session.Clock(d.Int()), session.Clock(d.Int()), Mark{Clock: session.Clock(d.Int()), Digest: d.Uint()}
		revision := uint64(1)
		if fields > want {
			want, revision = 6, d.Uint()
		}
		slack := session.Clock(session.MaxStepMS)
		if fields > want && s.has(feature.Slack) {
			want, slack = 7, session.Clock(d.Int())
		}
		if revision != Revision {
			// Skip the digest comparison. The proposer runs a different Revision of the state
			// machine, so its digest may legitimately differ.
			mark = Mark{Clock: -1}
		}
		if d.Err() == nil && s.serves() {
			s.advance(from, to, slack, mark)
		}
	case commandReap:
		want = 5
		e := znode.Expiry{Path: d.String(), Czxid: znode.Zxid(d.Uint()), Mzxid: znode.Zxid(d.Uint()), Created: d.Int()}
		timed := false
		if s.has(feature.PromptReap) {
			if fields > want {
				want, timed = 6, d.Bool()
			}
			if e.Path == "" && s.reaped != "" {
				e.Path = nodepath.Parent(s.reaped)
			}
			s.reaped = e.Path
		}
		if d.Err() == nil && s.serves() {
			s.reap(e, timed)
		}
	case commandRaise:
		want = 4
		from, to, cluster := Level(d.Uint()), Level(d.Uint()), decodeCluster(d)
		if fields > want && to >= feature.SecuredStart {
			want++
			if admin := d.String(); d.Err() == nil {
				s.raiseSecured(from, to, cluster, admin)
			}
		} else if d.Err() == nil {
			s.raise(from, to, cluster)
		}
	case commandWriteBrief:
		want = 5
		id, attempt, refusal, request := session.ID(d.Uint()), session.Attempt(d.Uint()), wire.Code(d.Int()), d.Bytes()
		if d.Err() == nil && !s.overtaken(id, attempt) {
			s.writeJoined(joined, id, refusal, request, true, fingerprint{})
		}
	case commandIdentify:
		want = 5
		id, attempt, seq, who := session.ID(d.Uint()), session.Attempt(d.Uint()), session.Seq(d.Uint()), d.Identity()
		if d.Err() == nil && s.serves() && !s.overtaken(id, attempt) {
			s.identifyAs(id, seq, who)
		}
	case commandObserve:
		want = 4
		changes, server, observes := d.Uint(), session.Server(d.Uint()), d.Bool()
		if d.Err() == nil {
			s.observe(changes, server, observes)
		}
	case commandMigrate:
		want = 2
		if c := migration.DecodeCommand(d); d.Err() == nil {
			s.migrate(c)
		}
	case commandEtcd:
		want = 6
		number, client, who, root, front := d.Uint(), session.ID(d.Uint()), d.Identity(), d.String(), d.Bytes()
		if d.Err() != nil {
			break
		}
		if request, ok := s.joinedRequest(joined, front); ok {
			s.writeEtcd(number, client, who, root, request)
		}
	case commandElected:
		want = 2
		if term := d.Uint(); d.Err() == nil {
			s.elected(term)
		}
	case commandOpenUpload:
		want = 8
		number, user, key, from := d.Uint(), d.String(), decodeFingerprint(d), Resumable{decodePosition(d), int(min(d.Uint(), UploadBytesMax+1))}
		if d.Err() == nil {
			s.openUpload(number, user, key, from)
		}
	case commandPart:
		want = 4
		if number, uploaded, part := d.Uint(), d.Uint(), d.Bytes(); d.Err() == nil {
			s.addPart(number, uploaded, part)
		}
	case commandJoin:
		want = 3
		if number, uploaded := d.Uint(), d.Uint(); d.Err() == nil {
			s.joinUpload(number, uploaded)
		}
	case commandCloseUpload:
		want = 2
		if number := d.Uint(); d.Err() == nil {
			s.closeUpload(number)
		}
	default:
		want = 1
	}
	for range max(fields, want) - want {
		d.Skip()
	}
	if !s.join.wanted { // the upload that a Join has closed must outlast the next command
		s.uploads.prune(s.sessions.Clock())
	}
	s.zxid = max(s.zxid, s.reserved)
	return s.effects
}

// decodeSecret reads a session secret. It fails d if the length is wrong.
func decodeSecret(d *wire.Decoder) (secret session.Secret) {
	if n := copy(secret[:], d.Bytes()); n != len(secret) && d.Err() == nil {
		d.Fail("a secret of the wrong length")
	}
	return secret
}

// decodeName reads a session name and truncates it to session.NameBytesMax.
func decodeName(d *wire.Decoder) string {
	b := d.StringBytes()
	return string(b[:min(len(b), session.NameBytesMax)])
}

// paddedClock returns the cluster time from which a TTL that starts now is counted: the clock plus
// its slack. The padding is needed because the clock's next steps may include time that has already
// passed, and a TTL must never expire early (guarantee M-9).
func (s *State) paddedClock() session.Clock { return s.sessions.Clock() + s.sessions.Slack() }

// txn returns the parameters for the next transaction of session owner. It does not advance the
// zxid. That happens only when the caller commits the transaction, which it does only if something
// has changed.
func (s *State) txn(owner session.ID) znode.Txn {
	return znode.Txn{
		Zxid: s.zxid + 1, TimeMS: s.header.TimeMS, ClockMS: int64(s.paddedClock()), Owner: uint64(owner),
		SlackMS: int32(s.sessions.Slack()), Cluster: s.cluster.short(),
		Caller: s.caller(owner), Rules: s.level.Rules(), Items: s.itemNumbering(),
	}
}

// commit advances the zxid to txn's. If there are changes, it reports them in a Changed effect and
// updates the state that is derived from the tree.
func (s *State) commit(txn znode.Txn, changes []znode.Change) {
	s.skipTo(txn.Zxid)
	if len(changes) > 0 {
		changes = s.tree.EndLeases(txn.Zxid, changes)
		s.effects = append(s.effects, Effect{Kind: Changed, Zxid: txn.Zxid, Changes: changes})
		s.follow(changes)
		s.recordDeletions(changes)
		s.advanceHeads(changes)
		s.followRefilling(changes)
		s.followImport(changes)
	}
}

// endSession deletes, in one transaction, the ephemeral nodes of a session that was removed from
// the table (guarantee M-7). why and detail are sent to its client; detail is not stored in the
// state.
func (s *State) endSession(id session.ID, why wire.Code, detail string) {
	txn := s.txn(id)
	from := len(s.changes)
	s.changes = s.tree.CloseOwner(txn, uint64(id), s.changes)
	s.chargeSession(id, -1)
	s.callers.forget(id)
	s.commit(txn, s.changes[from:len(s.changes):len(s.changes)])
	s.effects = append(s.effects, Effect{Kind: Ended, Session: id, Zxid: txn.Zxid, Code: why, Detail: detail})
}

func (s *State) open(number uint64, o session.Open, who access.Identity) {
	full := s.openLimit(&who)
	txn := s.txn(0)
	if s.migration.Phase == migration.Serving {
		// Session IDs are normally zxids. Sessions adopted from ZooKeeper keep their own IDs, so
		// skip any zxid that is already in use as an ID.
		for s.sessions.Used(session.ID(txn.Zxid)) {
			txn.Zxid++
		}
		if o.Secret == (session.Secret{}) {
			o.Secret = session.ZooKeeperSecret(session.ID(txn.Zxid))
		}
	}
	id := session.ID(txn.Zxid)
	o.Server, o.Boot, o.Number = s.header.Server, s.header.Boot, number
	code := wire.CodeBusy
	if s.serves() {
		code = wire.Code(s.sessions.Open(id, o, full != ""))
	}
	e := Effect{Kind: Opened, Code: code, Server: s.header.Server, Boot: s.header.Boot}
	if code == wire.CodeOK {
		s.commit(txn, nil)
		s.identify(id, who)
		info, _ := s.sessions.Get(id)
		e.Session, e.Attempt, e.TimeoutMS = id, info.Attempt, info.TimeoutMS
	}
	if code == wire.CodeTooMany {
		e.Detail = full
	}
	e.Zxid = s.zxid
	s.effects = append(s.effects, e)
}

func (s *State) attach(id session.ID, secret session.Secret, a session.Attempt, who access.Identity, name string) {
	code := wire.CodeSessionExpired // an unknown session and a wrong password both get this code
	before, exists := s.sessions.Get(id)
	// Attaching an anonymous session charges it to the user's namespace, which may be full.
	if full := s.sessionLimit(who.User, s.UserOf(id)); full != "" && exists && s.MayUse(id, who) {
		s.effects = append(s.effects, Effect{Kind: Attached, Code: wire.CodeTooMany, Detail: full, Session: id, Zxid: s.zxid})
		return
	}
	if m := s.evicting(id); m != nil && s.sessions.HasSecret(id, secret) {
		s.effects = append(s.effects, Effect{Kind: Attached, Code: wire.CodeBusy, Detail: evictedDetail(m), Session: id, Zxid: s.zxid})
		return
	}
	if !s.serves() {
		code = wire.CodeBusy
	} else if s.MayUse(id, who) {
		code = wire.Code(s.sessions.Attach(id, secret, a, s.header.Server, s.header.Boot))
	}
	e := Effect{Kind: Attached, Code: code, Session: id, Server: s.header.Server, Boot: s.header.Boot, Attempt: a, Zxid: s.zxid}
	if code == wire.CodeOK {
		info, _ := s.sessions.Get(id)
		e.TimeoutMS, e.Last, e.Previous = info.TimeoutMS, info.Last, before.Attempt
		if k := s.callers.known[id]; k != nil {
			e.Replaced = &k.identity
		}
		// Update the identity unless this Attach is a duplicate, which must not undo a login that
		// the client has made since.
		if before.Attempt != a || !s.has(feature.Pipelined) {
			s.identify(id, who)
		}
		if name != "" {
			s.sessions.NameAdopted(id, name)
		}
	}
	s.effects = append(s.effects, e)
}

func (s *State) beat(number uint64, lowDisk bool) {
	b := session.Beat{Server: s.header.Server, Boot: s.header.Boot, Number: number, LowDisk: lowDisk}
	if s.sessions.Beat(b) {
		s.effects = append(s.effects, Effect{Kind: Renewed, Server: b.Server, Boot: b.Boot, Number: number})
	}
}

// advance moves the cluster clock and expires the sessions whose deadline has passed.
func (s *State) advance(from, to, slack session.Clock, mark Mark) {
	mine := s.mark
	var count session.NodeCount
	if s.has(feature.BoundedExpiry) {
		count = s.EphemeralCount
	}
	var advanced session.Advanced
	if s.has(feature.Slack) {
		advanced = s.sessions.AdvanceWithSlack(from, to, slack, count)
	} else {
		advanced = s.sessions.Advance(from, to, count)
	}
	if !advanced.Applied {
		return
	}
	// Compare digests only if the proposer and this replica both took theirs at clock value from,
	// so that both describe the same state.
	if mark.Clock == from && mine.Clock == from && mark.Digest != mine.Digest {
		s.effects = append(s.effects, Effect{Kind: Diverged, Detail: fmt.Sprintf(
			"at cluster clock %d ms the digest here is %016x and on server %d it is %016x", from, mine.Digest, s.header.Server, mark.Digest)})
	}
	for _, server := range advanced.LeasesEnded {
		s.effects = append(s.effects, Effect{Kind: LeaseEnded, Server: server})
	}
	for _, id := range advanced.Expired {
		s.endSession(id, wire.CodeSessionExpired, "not reattached within the session timeout")
	}
	s.expireKeys()
	s.mark = Mark{Clock: s.sessions.Clock(), Digest: s.Digest()}
	s.effects = append(s.effects, Effect{Kind: Ticked})
}

// EphemeralCount implements [session.NodeCount].
func (s *State) EphemeralCount(id session.ID) int { return int(s.tree.EphemeralCount(uint64(id))) }

func (s *State) reap(e znode.Expiry, timed bool) {
	if e.Created < 0 {
		s.tree.MarkWatched(e.Path)
		s.effects = append(s.effects, Effect{Kind: Watched, Detail: e.Path})
		return
	}
	n := s.tree.Get(e.Path)
	if s.imported.underWay() || s.Reprieved(n) {
		return
	}
	txn := s.txn(0)
	txn.ClockMS = int64(s.sessions.Clock())
	if timed {
		txn.ClockMS += TimedReapAheadMS
	}
	var ok bool
	s.changes, ok = s.tree.Reap(txn, e, s.changes)
	if ok {
		s.recordReaped(n)
		s.commit(txn, s.changes)
	}
}
