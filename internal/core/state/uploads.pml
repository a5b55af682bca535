/*
 * Uploads, for the Spin model checker. uploads.go lists the commands, and uploads_model_test.go
 * removes one rule at a time with WITHOUT.
 *
 * Two servers each upload one request of PARTS parts. The second request is a retry of the first, or
 * another write, which may end with the same parts and may be another user's. A server's commands
 * first take effect in order, and the log may repeat any of them later. A server may give up at any
 * time, and its write may be withdrawn from any copy of its entry. An upload may fall silent, and
 * may expire or be evicted, at any time.
 */

#define NUMBER 1        /* only a new number opens an upload */
#define PART_SIZE 2     /* a part names the size of its upload */
#define SUFFIX 3        /* a server resumes only an upload with which its request ends */
#define RESUME_SIZE 4   /* and only at the size that it compared */
#define SAME_USER 5
#define CONFIRM 6       /* it then waits to learn whether the upload was still there */
#define NEEDS_UPLOAD 7  /* a write is not executed without its upload */
#define KEEPS_SEQUENCE 8 /* and then does not use its sequence number */
#define Rule(r) (WITHOUT != r)

#define PARTS 2
#define COMMANDS (PARTS + 2)
#define At(s, i) ((s) * PARTS + (i))
#define Slot(s, i) ((s) * COMMANDS + (i))
#define Write(s) (retry -> 0 : (s))

mtype = { Open, Part, Join, Close };

/* The requests. */
bit request[2 * PARTS], user[2];
bool retry;

/* The servers. A command's argument is the size of the upload, or for Open of the one to resume. */
mtype kind[2 * COMMANDS];
byte argument[2 * COMMANDS], proposed[2], applied[2], sent[2];
bool resuming[2], finished[2];

/* The replicated state. */
bit content[2 * PARTS];
byte size[2];
bool opened[2], exists[2], closed[2], silent[2], sequenceUsed[2];

bool executed[2], removed[2], interrupted[2];

#define IsOpen(s, n) (exists[s] && !closed[s] && size[s] == (n))
#define Idle(s) (exists[s] && (closed[s] || silent[s]))
#define Matches(from, s) ((size[from] < 1 || content[At(from, 0)] == request[At(s, 0)]) && \
                          (size[from] < 2 || content[At(from, 1)] == request[At(s, 1)]))

inline propose(k, n) {
	kind[Slot(s, proposed[s])] = k;
	argument[Slot(s, proposed[s])] = n;
	proposed[s]++
}

inline remove(u) {
	exists[u] = false;
	removed[u] = true;
	size[u] = 0
}

inline open(n) {
	if
	:: !opened[s] || !Rule(NUMBER) && !exists[s] ->
		assert(!removed[s]); /* nobody would close it again */
		opened[s] = true;
		exists[s] = true;
		if
		:: n > 0 && Idle(1 - s) && (size[1 - s] == n || !Rule(RESUME_SIZE)) && (user[0] == user[1] || !Rule(SAME_USER)) ->
			assert(user[0] == user[1]);
			content[At(s, 0)] = content[At(1 - s, 0)];
			content[At(s, 1)] = content[At(1 - s, 1)];
			size[s] = size[1 - s];
			interrupted[1 - s] = true;
			remove(1 - s)
		:: else
		fi
	:: else
	fi
}

inline join(n, withdrawn) {
	complete = IsOpen(s, n);
	assert(complete || closed[s] || interrupted[s]); /* an undisturbed upload is never lost */
	closed[s] = closed[s] || complete;
	if
	:: withdrawn
	:: !withdrawn && (complete || !Rule(NEEDS_UPLOAD)) ->
		if
		:: !sequenceUsed[Write(s)] ->
			assert(size[s] == n && Matches(s, s));
			sequenceUsed[Write(s)] = true;
			executed[Write(s)] = true
		:: else
		fi;
		remove(s)
	:: else -> sequenceUsed[Write(s)] = sequenceUsed[Write(s)] || !Rule(KEEPS_SEQUENCE)
	fi;
	assert(sequenceUsed[Write(s)] == executed[Write(s)]); /* or a retry would be ignored */
	complete = false
}

inline apply(i, withdrawn) {
	n = argument[Slot(s, i)];
	silent[s] = false;
	if
	:: kind[Slot(s, i)] == Open -> open(n)
	:: kind[Slot(s, i)] == Part ->
		if
		:: IsOpen(s, n) || !Rule(PART_SIZE) && exists[s] && !closed[s] && size[s] < PARTS ->
			content[At(s, size[s])] = request[At(s, n)];
			size[s]++
		:: else
		fi
	:: kind[Slot(s, i)] == Join -> join(n, withdrawn)
	:: kind[Slot(s, i)] == Close -> closed[s] = true
	fi;
	n = 0
}

proctype server(bit s) {
	byte n, i;
	bool complete;
	do
	:: d_step { proposed[s] == 0 -> propose(Open, 0) }
	:: d_step {
		proposed[s] == 0 && Idle(1 - s) && size[1 - s] > 0 && (Matches(1 - s, s) || !Rule(SUFFIX)) ->
		propose(Open, size[1 - s]);
		sent[s] = size[1 - s];
		resuming[s] = Rule(CONFIRM)
	}
	:: d_step { resuming[s] && opened[s] -> sent[s] = size[s]; resuming[s] = false }
	:: d_step { proposed[s] > 0 && !finished[s] && !resuming[s] && sent[s] < PARTS -> propose(Part, sent[s]); sent[s]++ }
	:: d_step { !finished[s] && !resuming[s] && sent[s] > 0 -> propose(Join, sent[s]); finished[s] = true }
	:: d_step { proposed[s] > 0 && !finished[s] -> propose(Close, 0); finished[s] = true }
	:: d_step { exists[s] -> silent[s] = true }
	:: d_step { exists[s] -> interrupted[s] = true; remove(s) }
	:: atomic {
		proposed[s] > 0 ->
		select (i : 0 .. (applied[s] < proposed[s] -> applied[s] : applied[s] - 1));
		if
		:: apply(i, false)
		:: apply(i, true)
		fi;
		applied[s] = (i == applied[s] -> i + 1 : applied[s]);
		i = 0
	}
	od
}

init {
	atomic {
		request[At(0, 1)] = 1;
		request[At(1, 1)] = 1;
		if
		:: retry = true
		:: user[1] = 1
		:: request[At(1, 0)] = 1
		:: request[At(1, 1)] = 0
		:: skip
		fi;
		run server(0);
		run server(1)
	}
}
