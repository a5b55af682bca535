package main

import "time"

const (
	// timeoutDefault is the default of --timeout. It bounds a command, or each request of a command
	// that makes many, and is several times as long as a leader election.
	timeoutDefault = 5 * time.Second

	// reachMax is how long cox keeps retrying while every server refuses the connection. It is long
	// enough to reach a server that is just starting, yet reports a wrong port within a second.
	reachMax = 750 * time.Millisecond

	// connectMin is the minimum time allowed for connecting, even with a shorter --wait. A busy
	// machine needs more than a second.
	connectMin = 2 * time.Second

	// closeMax bounds the time for closing the session when cox exits. closeSoon is used instead if
	// the servers have just failed to respond.
	closeMax  = 5 * time.Second
	closeSoon = 250 * time.Millisecond

	// identityMax bounds looking up the user's identity after a permission error, and explainMax
	// bounds looking up who holds a resource after a wait times out. Both are long enough for a
	// busy server, because the user needs that information in the error message.
	identityMax = 2 * time.Second
	explainMax  = 2 * time.Second

	// reportWaitAfter is how long a command waits for a lock or similar resource before it prints
	// who holds it and that --wait limits the wait.
	reportWaitAfter = time.Second

	// statusMax is the largest exit status that -E accepts.
	statusMax = 255
)

// Sessions that several commands share.
const (
	// sharedSessionPoll is the interval between attempts to lock the session file.
	sharedSessionPoll = 20 * time.Millisecond

	// sharedSessionBytesMax limits how much of a session file is read. A valid one has 102 bytes.
	sharedSessionBytesMax = 1024

	// sharedSessionRenewals is the number of renewals that "session keep" makes per session
	// timeout.
	sharedSessionRenewals = 4
)

// Completion.
const (
	completionMax   = 300 * time.Millisecond // how long the Tab key may take
	completionNames = 200                    // how many names it offers
)

// Reads and deletes of many nodes.
const (
	// pageLength is the number of children that a walk reads at a time. Even with long names, a
	// page is far below the response size limit.
	pageLength = 1000

	// pageMax bounds ls --page. A server returns fewer if they do not fit into a reply.
	pageMax = 1_000_000

	// batchDefault is deleteall's default batch size, as in zkCli. batchMax is the largest -b that
	// is accepted, for scripts written for zkCli. deletesMax caps the size actually used at the
	// limit of one transaction.
	batchDefault = 1000
	batchMax     = 10_000
	deletesMax   = 1000
)

// Import limits. A larger import is split into several transactions.
const (
	// importOpsMax is the maximum number of operations per import transaction, which is the
	// servers' limit.
	importOpsMax = 1000

	// importBytesMax limits the paths and data in one import transaction. It exceeds the largest
	// node and is below the servers' limit of 2 MiB. importOpBytes is the allowance for each
	// operation's options and guards.
	importBytesMax = 3 << 19
	importOpBytes  = 64

	// importConflictsShown is the number of conflicts that an import lists.
	importConflictsShown = 20
)

// Watches of a shell.
const (
	// watchesMax limits the number of watches, because selecting over them takes linear time.
	watchesMax = 10_000

	// newestZxidMax is the timeout for asking the server for its latest zxid, which cox does when a
	// watch's channel is full.
	newestZxidMax = 300 * time.Millisecond

	// burstPoll is how often cox checks whether a burst of watch events has ended, and burstMax is
	// the longest it waits for that. The client delivers a few hundred thousand events per second,
	// and buffers at most a few thousand.
	burstPoll = time.Millisecond
	burstMax  = time.Second
)

// Services.
const (
	serviceTTLDefault = 30 * time.Second // how long a passed check keeps an instance healthy
	checksPerTTL      = 3
)

// History.
const (
	historyLines   = 1000 // lines kept in the file
	historyLineMax = 4096 // longest saved line, in bytes; longer ones are mostly pasted data
	historyShown   = 11   // commands that history prints, as in zkCli
)
