package client

import (
	"time"

	"github.com/coxswain-io/coxswain/client/internal/conn"
)

const (
	// dialReportAfter is how long [Dial] retries before logging when its context has no deadline.
	// It is longer than an election.
	dialReportAfter = 5 * time.Second

	// healthPatience is the timeout for a health request. The server itself waits up to two seconds
	// for its peers.
	healthPatience = 5 * time.Second

	// healthNext is how long to wait for a health response before also querying the next server.
	healthNext = 500 * time.Millisecond

	// lateAnswerMax is how long a reply may take on a busy machine.
	lateAnswerMax = 500 * time.Millisecond

	// eventsBuffer is the channel capacity of a persistent watch. Longer bursts spill into the
	// backlog, which needs a goroutine until it drains. The channel costs 3 KB for the life of the
	// watch, or 300 MB at the per-connection watch limit.
	eventsBuffer = 16

	// backlogEventsMax and backlogBytesMax limit the events that a persistent watch buffers for a
	// slow reader, excluding its channel. Further events collapse into one gap. The limits cover
	// about a second of frequent small changes, or a few of the largest.
	backlogEventsMax = 4096
	backlogBytesMax  = 4 << 20

	// backlogsBytesMax limits the total size of a client's watch backlogs, not counting one gap per
	// watch.
	backlogsBytesMax = 64 << 20

	// eventBytes is the overhead charged per event in addition to its path and data: the size of
	// [Event], rounded up.
	eventBytes = 192

	// senderWatchesMax is the number of backlogs one goroutine serves. Selecting on that many
	// channels takes tens of microseconds.
	senderWatchesMax = 256

	// leaseCheckMax is the longest a SessionContext timer sleeps. Timers stop during system
	// suspend, so this bounds how long an expired session's context outlives a resume.
	leaseCheckMax = time.Second

	// giveBackGrace is the minimum time that [Client.Close] and [Registration.Close] keep trying if
	// the session is uncertain when they are called. An outage may have just ended, with the next
	// connection attempt still a full backoff away.
	giveBackGrace = conn.BackoffMax + 500*time.Millisecond

	// registerRetry is the retry delay after a registration is rejected for a condition that clears
	// without an event, such as a missing parent or a full disk.
	registerRetry = time.Second

	// callKeepMax is the largest combined request and reply size, in bytes, whose buffers are
	// pooled. It fits a list page (cut off at 256 KiB), since more pages are likely to follow.
	callKeepMax = 320 << 10

	// timeoutDefault is the default session timeout. It is much longer than a leader election.
	timeoutDefault = 10 * time.Second

	// serverDefault is the address of a server on the same machine with default settings.
	serverDefault = "127.0.0.1:7181"

	// loginRejectionsMax limits consecutive rejected logins. It allows trying a changed secret, the
	// previous one, and the changed one again, which may have become valid between the first two
	// logins.
	loginRejectionsMax = 3

	// rereadWait is how long a new connection waits for a credential file before it uses the
	// previous contents. rereadWaitMax applies instead if those have expired or were rejected.
	rereadWait, rereadWaitMax = 100 * time.Millisecond, 30 * time.Second

	// expiryMargin is the time allowed for an election, and for committing a session's expiry.
	expiryMargin = 20 * time.Second

	// relocateVariable names the environment variable that sets Config.Relocate.
	relocateVariable = "COXSWAIN_RELOCATE"

	// serversVariable names the environment variable used when Config lists no servers.
	serversVariable = "COXSWAIN_SERVERS"

	// Environment variables that name the TLS files for the servers in serversVariable.
	caVariable, certVariable, keyVariable = "COX_CA", "COX_CERT", "COX_KEY"

	// Environment variables that name the user, the password file and the token file.
	userVariable, passwordVariable, tokenFileVariable = "COX_USER", "COX_PASSWORD_FILE", "COX_TOKEN_FILE"
)
