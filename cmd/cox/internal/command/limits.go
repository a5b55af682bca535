package command

import "time"

const (
	// timeoutDefault is the default of --timeout. It bounds a command, or each request of a command
	// that makes many, and is several times as long as a leader election.
	timeoutDefault = 5 * time.Second

	// connectMin is the minimum time allowed for connecting, even with a shorter --wait. A busy
	// machine needs more than a second.
	connectMin = 2 * time.Second

	// CloseMax bounds the time for closing the session when cox exits. closeSoon is used instead if
	// the servers have just failed to respond.
	CloseMax  = 5 * time.Second
	closeSoon = 250 * time.Millisecond

	// identityMax bounds looking up the user's identity after a permission error. It is long enough
	// for a busy server, because the user needs that information in the error message.
	identityMax = 2 * time.Second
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

// History.
const (
	historyLines   = 1000 // lines kept in the file
	historyLineMax = 4096 // longest saved line, in bytes; longer ones are mostly pasted data
	historyShown   = 11   // commands that history prints, as in zkCli
)
