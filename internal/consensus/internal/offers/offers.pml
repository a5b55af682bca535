/*
 * Raft with offers, for the Spin model checker. doc.go explains the rules, and model_test.go sets the
 * bounds and removes one rule at a time with WITHOUT.
 *
 * Raft's own exchanges are single steps: an election, or one entry that a follower syncs and
 * acknowledges. Making and delivering an offer takes several steps, between which anything may happen.
 * The model follows one offer at a time. A read is a single step, which is its worst case: it must see
 * all that was chosen before it began, and its index and the voters' terms only grow afterwards.
 *
 * Bounds: SERVERS, of which the first VOTERS vote at the start; TERMS; LOG entries; CHANGES of the
 * membership; FALLBACKS from a query to a ReadIndex (0 or 1). Only the servers in the bit set CANDIDATES
 * campaign, and only those in MOVABLE gain or lose their vote. The search stops at states that do not satisfy
 * WITHIN.
 */

#define SYNCED 1
#define CHANGE 2
#define FEW_VOTERS 3
#define ONLY_VOTERS 4
#define SAME_TERM 5
#define RECORD_FIRST 6
#define ACKNOWLEDGED 7
#define OWN_TERM 8
#define RAISE_QUERY 9
#define RAISE_READ_INDEX 10
#define LOCAL_WAIT 11
#define COVERED_TERM 12
#define Rule(r) (WITHOUT != r)

/* An entry holds its term, and 1 + the server whose vote it toggles, or 0. Indexes start at 1. */
#define Entry(s, i) entries[(s) * (LOG + 1) + (i)]
#define TermOf(e) ((e) >> 3)
#define ChangeOf(e) ((e) & 7)
#define Has(set, s) (((set) >> (s)) & 1)
#define Size(m) (Has(m, 0) + Has(m, 1) + Has(m, 2) + Has(m, 3) + Has(m, 4))
#define Min(a, b) ((a) < (b) -> (a) : (b))
#define Max(a, b) ((a) > (b) -> (a) : (b))
#define LastTerm(s) TermOf(Entry(s, last[s]))

byte entries[SERVERS * (LOG + 1)];
byte term[SERVERS], last[SERVERS], synced[SERVERS], commit[SERVERS];
bool leads[SERVERS];
byte voters[SERVERS];  /* as applied, which may be later than the commit */
byte acked[SERVERS];   /* by a follower, in its term */
byte offered[SERVERS]; /* a leader's record, in its term */
byte newestTerm, changes;

/* What any server has committed. A client may have been told of it. */
byte chosen[LOG + 1], chosenLast;

mtype = {Idle, Sampled, Checked, Unrecorded, Sent};

/* The offer that is being made or in transit. */
mtype offering = Idle;
byte maker, offerTerm, offerIndex, offerTo;

/* A query that has fallen back to a ReadIndex. Once that succeeds, its server has applied upTo. */
byte queriedTerm, queriedIndex, upTo;

hidden byte i, k, n, members;

/* Only the commit of a membership change is synced, and nothing else depends on a follower's. */
inline forgetCommit(s) {
	do
	:: commit[s] > 0 && !leads[s] && ChangeOf(Entry(s, commit[s])) == 0 -> commit[s]--
	:: else -> break
	od
}

inline commitTo(s, index) {
	for (i : 1 .. index) {
		if
		:: i <= chosenLast -> assert(Entry(s, i) == chosen[i])
		:: else ->
			assert(leads[s] || ChangeOf(Entry(s, i)) == 0); /* only a leader decides on a change */
			chosen[i] = Entry(s, i);
			chosenLast = i
		fi
	}
	commit[s] = Max(commit[s], index);
	forgetCommit(s)
}

/* Sets members to the voters after the entries that s has committed. */
inline committedVoters(s) {
	members = (1 << VOTERS) - 1;
	for (i : 1 .. commit[s]) {
		members = members ^ ((1 << ChangeOf(Entry(s, i))) >> 1)
	}
}

/* Sets k to the last entry of s before its first uncommitted change. */
inline beforeChange(s) {
	k = commit[s];
	do
	:: k < last[s] && ChangeOf(Entry(s, k + 1)) == 0 -> k++
	:: else -> break
	od
}

inline cut(s, index) {
	do
	:: last[s] > index -> Entry(s, last[s]) = 0; last[s]--
	:: else -> break
	od;
	synced[s] = last[s]
}

inline stepDown(s) {
	leads[s] = false;
	offered[s] = 0;
	forgetCommit(s)
}

/* A server syncs its whole log together with a new term. */
inline enter(s, t) {
	if
	:: term[s] < t -> term[s] = t; synced[s] = last[s]; acked[s] = 0; stepDown(s)
	:: else
	fi
}

inline append(s, change) {
	last[s]++;
	Entry(s, last[s]) = (term[s] << 3) | (change)
}

/* The servers in quorum vote for s. */
inline elect(s, quorum) {
	committedVoters(s);
	n = 0;
	for (k : 0 .. SERVERS - 1) {
		n = n + (Has(quorum, k) && (LastTerm(k) < LastTerm(s) || LastTerm(k) == LastTerm(s) && last[k] <= last[s]))
	}
	if
	:: voters[s] == members && Has(quorum, s) &&
	   (quorum & members) == quorum && n == Size(quorum) && n == Size(members) / 2 + 1 ->
		for (i : 1 .. chosenLast) {
			assert(Entry(s, i) == chosen[i])
		}
		newestTerm++;
		for (k : 0 .. SERVERS - 1) {
			if
			:: Has(quorum, k) -> enter(k, newestTerm)
			:: else
			fi
		}
		leads[s] = true;
		append(s, 0)
	:: else
	fi
}

/* s proposes a command, or toggles the vote of f. It hands over rather than remove itself. */
inline propose(s, f) {
	committedVoters(s);
	beforeChange(s);
	if
	:: s == f -> append(s, 0)
	:: s != f && Has(MOVABLE, f) && changes < CHANGES && k == last[s] && voters[s] == members ->
		changes++;
		append(s, f + 1)
	:: else
	fi
}

/* f gets one more entry from s, which need not have synced it, and the commit index. */
inline replicate(s, f) {
	if
	:: s != f && term[f] <= term[s] ->
		enter(f, term[s]);
		k = 0;
		do
		:: k < last[s] && Entry(f, k + 1) == Entry(s, k + 1) -> k++
		:: else -> break
		od;
		if
		:: k < last[s] -> cut(f, k); k++; last[f] = k; synced[f] = k; Entry(f, k) = Entry(s, k)
		:: else
		fi;
		acked[f] = k;
		n = Min(k, commit[s]);
		commitTo(f, n)
	:: else
	fi
}

/* s commits the next entry of its term that a majority has synced. */
inline count(s) {
	k = commit[s] + 1;
	do
	:: k <= last[s] && TermOf(Entry(s, k)) != term[s] -> k++
	:: else -> break
	od;
	n = 1;
	for (i : 0 .. SERVERS - 1) {
		n = n + (Has(voters[s], i) && term[i] == term[s] && acked[i] >= k)
	}
	if
	:: k <= synced[s] && 2 * n > Size(voters[s]) -> commitTo(s, k)
	:: else
	fi
}

inline endOffer() {
	offering = Idle; maker = 0; offerTerm = 0; offerIndex = 0; offerTo = 0
}

inline losePower(s) {
	cut(s, synced[s]);
	stepDown(s);
	if
	:: maker == s && offering != Sent -> endOffer()
	:: else
	fi
}

inline record() {
	offering = Sent;
	if
	:: term[maker] == offerTerm && leads[maker] -> offered[maker] = Max(offered[maker], offerIndex)
	:: else
	fi;
	maker = 0
}

inline makeOffer(s) {
	n = (Rule(SYNCED) -> synced[s] : last[s]);
	beforeChange(s);
	if
	:: offering == Idle && leads[s] && TermOf(Entry(s, n)) == term[s] && n > offered[s] ->
		offering = Sampled; maker = s; offerTerm = term[s]; offerIndex = n
	:: offering == Sampled && maker == s && (offerIndex <= k || !Rule(CHANGE)) && (Size(voters[s]) <= 3 || !Rule(FEW_VOTERS)) ->
		offering = Checked;
		offerTo = (Rule(ONLY_VOTERS) -> voters[s] : 31) & ~(1 << s)
	:: offering == Checked && maker == s && (term[s] == offerTerm || !Rule(SAME_TERM)) ->
		if
		:: Rule(RECORD_FIRST) -> record()
		:: else -> offering = Unrecorded
		fi
	:: offering == Unrecorded && maker == s -> record()
	:: else
	fi
}

inline takeOffer(f) {
	k = (Rule(ACKNOWLEDGED) -> (term[f] == offerTerm -> acked[f] : 0) : synced[f]);
	k = Min(k, offerIndex);
	if
	:: Has(offerTo, f) && (TermOf(Entry(f, k)) == offerTerm || !Rule(OWN_TERM)) -> commitTo(f, k)
	:: else
	fi
}

/* Sets n to whether s can confirm a read. */
inline confirm(s) {
	n = 0;
	for (i : 0 .. SERVERS - 1) {
		n = n + (Has(voters[s], i) && term[i] == term[s])
	}
	n = TermOf(Entry(s, commit[s])) == term[s] && 2 * n > Size(voters[s])
}

#define Raised(s, rule) (Rule(rule) -> Max(commit[s], offered[s]) : commit[s])

/* A server reads with s as its leader, in each of the three ways. */
inline read(s) {
	confirm(s);
	k = Raised(s, RAISE_QUERY);
	assert(!n || k >= chosenLast);
	assert(!n || Raised(s, RAISE_READ_INDEX) >= chosenLast);
	assert(!n || commit[s] < offered[s] && Rule(LOCAL_WAIT) || commit[s] >= chosenLast);
	if
	:: n && upTo > 0 && k <= queriedIndex && (term[s] == queriedTerm || !Rule(COVERED_TERM)) -> assert(upTo >= chosenLast)
	:: else
	fi
}

inline fallBack(s) {
	confirm(s);
	if
	:: n && queriedTerm == 0 -> queriedTerm = term[s]; queriedIndex = Raised(s, RAISE_QUERY)
	:: n && queriedTerm != 0 -> upTo = Raised(s, RAISE_READ_INDEX)
	:: else
	fi
}

#define Step(guard, action) :: d_step { guard -> action; skip }
#define ForPeers(guard, action) \
	Step(guard, action(me, 0)) Step(guard, action(me, 1)) Step(guard, action(me, 2)) \
	Step(guard && SERVERS > 3, action(me, 3)) Step(guard && SERVERS > 4, action(me, 4))

proctype server(byte me) provided (WITHIN) {
	byte quorum;
	do
	:: atomic {
		newestTerm < TERMS && last[me] < LOG && Has(CANDIDATES, me) ->
		select (quorum : 1 .. (1 << SERVERS) - 1);
		skip;
		d_step { elect(me, quorum); quorum = 0 }
	}
	ForPeers(leads[me] && last[me] < LOG, propose)
	ForPeers(leads[me], replicate)
	Step(synced[me] < last[me], synced[me] = last[me])
	Step(leads[me], count(me))
	Step(CHANGES > 0, committedVoters(me); voters[me] = members)
	Step(leads[me] || maker == me, losePower(me))
	Step(leads[me] || maker == me, makeOffer(me))
	Step(offering == Sent || offering == Unrecorded, takeOffer(me))
	Step(me == 0 && offering != Unrecorded, endOffer()) /* it is abandoned or lost */
	Step(leads[me], read(me))
	Step(leads[me] && FALLBACKS && upTo == 0, fallBack(me))
	od
}

init {
	byte s;
	atomic {
		d_step {
			for (i : 0 .. SERVERS - 1) {
				voters[i] = (1 << VOTERS) - 1
			}
			elect(0, ((1 << (VOTERS / 2 + 1)) - 1));
			skip
		}
		for (s : 0 .. SERVERS - 1) {
			run server(s)
		}
	}
}
