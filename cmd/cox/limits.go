package main

import "time"

const (
	// timeoutDefault bounds a command, or each request of one that makes many. It is several times as long as an election.
	timeoutDefault = 5 * time.Second

	// reachMax is how long cox retries while every server refuses the connection. A server that is just starting is found, and a
	// wrong port is reported within a second.
	reachMax = 750 * time.Millisecond

	// connectMin is the least time to connect for a command with a shorter --wait. A busy machine needs more than a second.
	connectMin = 2 * time.Second

	// closeMax bounds closing the session at the end of a command or a shell; closeSoon does so when the servers did not answer just
	// before.
	closeMax  = 5 * time.Second
	closeSoon = 250 * time.Millisecond

	// identityMax bounds the question who the user is, after something was not permitted, and explainMax the question who holds
	// something, after a wait for it has timed out. The answers are what the user needs next, so busy servers get time for them.
	identityMax = 2 * time.Second
	explainMax  = 2 * time.Second

	// reportWaitAfter is how long a command waits for something before it reports who holds it, and which option limits the wait.
	reportWaitAfter = time.Second

	// statusMax is the greatest exit status that -E takes.
	statusMax = 255
)

// Sessions that several commands share.
const (
	// sharedSessionPoll is the time between two looks whether another command still uses the session.
	sharedSessionPoll = 20 * time.Millisecond

	// sharedSessionBytesMax bounds what is read of the file of a session, which has 102 bytes.
	sharedSessionBytesMax = 1024

	// sharedSessionRenewals is how often session keep renews a session within its timeout.
	sharedSessionRenewals = 4
)

// Completion.
const (
	completionMax   = 300 * time.Millisecond // how long the Tab key may take
	completionNames = 200                    // how many names it offers
)

// Reads and deletes of many nodes.
const (
	// pageLength is how many children a walk reads at a time. A page of long names is far smaller than a reply may be.
	pageLength = 1000

	// pageMax bounds ls --page. A server returns fewer if they do not fit into a reply.
	pageMax = 1_000_000

	// batchDefault is how many nodes deleteall deletes at a time if it works in parts, as in zkCli. batchMax bounds -b, for scripts that
	// were written for zkCli. deletesMax is how many it uses at most, because a transaction takes no more.
	batchDefault = 1000
	batchMax     = 10_000
	deletesMax   = 1000
)

// Imports. A larger one is done in parts.
const (
	// importOpsMax is how many nodes one transaction of an import changes: as many as a transaction takes.
	importOpsMax = 1000

	// importBytesMax is how many bytes of paths and data it has at most, more than one node of the largest size; the servers take 2 MiB.
	// importOpBytes is added for each operation: its options and conditions.
	importBytesMax = 3 << 19
	importOpBytes  = 64

	// importConflictsShown is how many nodes an import names that it must not change.
	importConflictsShown = 20
)

// Watches of a shell.
const (
	// watchesMax bounds their number; the select over them takes time in proportion.
	watchesMax = 10_000

	// newestZxidMax bounds the request for the newest transaction of the server, when more events have come than a channel holds.
	newestZxidMax = 300 * time.Millisecond

	// burstPoll is the time between two looks whether all events of a burst have been read, burstMax the time for all. The client delivers
	// some hundred thousand events in a second, and buffers no more than a few thousand.
	burstPoll = time.Millisecond
	burstMax  = time.Second
)

// Services.
const (
	serviceTTLDefault = 30 * time.Second // after a passed check, the instance is healthy for that long
	checksPerTTL      = 3
)

// History.
const (
	historyLines   = 1000 // in the file
	historyLineMax = 4096 // bytes of a line in the file; longer ones are mostly pasted data
	historyShown   = 11   // commands that history prints, as in zkCli
)
