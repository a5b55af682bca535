package client

import (
	"time"

	"github.com/coxswain-io/coxswain/client/internal/conn"
)

const (
	// dialReportAfter is how long [Dial] retries before logging when its context has no deadline.
	// It is longer than a leader election, so that an ordinary election causes no warning.
	dialReportAfter = 5 * time.Second

	// healthPatience is the timeout for a health request. The server itself waits up to two seconds
	// for its peers.
	healthPatience = 5 * time.Second

	// healthNext is how long to wait for a health response before also querying the next server.
	healthNext = 500 * time.Millisecond

	// lateAnswerMax is how long a reply may take on a busy machine.
	lateAnswerMax = 500 * time.Millisecond

	// eventsBuffer is the channel capacity of a persistent watch. Longer bursts spill into the
	// backlog, which needs a goroutine until it drains. The channel uses 3 KB for the life of the
	// watch, which adds up to 300 MB for a connection with the maximum number of watches.
	eventsBuffer = 16

	// backlogEventsMax and backlogBytesMax limit the events that a persistent watch buffers for a
	// slow reader, excluding its channel. Further events collapse into one gap. The limits allow
	// for about a second of frequent small changes, or for a few events with maximum-size data.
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
	// suspend, and the session may expire meanwhile. This limit bounds how long the context stays
	// uncanceled after the system wakes.
	leaseCheckMax = time.Second

	// giveBackGrace is the minimum time that [Client.Close] and [Registration.Close] keep trying if
	// the session may already have expired when they are called. The outage may have just ended
	// while the client is still backing off, so the grace period outlasts the longest backoff.
	giveBackGrace = conn.BackoffMax + 500*time.Millisecond

	// registerRetry is the retry delay after a registration is rejected, for example because of a
	// missing parent or a full disk. No watch event reports the end of such a condition, so the
	// client has to poll.
	registerRetry = time.Second

	// doubtReadsMax is how many reads, registerRetry apart, may fail to tell who has a registered
	// path before the client terminates. Its writes wait meanwhile. The delay lets a permission
	// come back, or the cluster delete an unreadable node of the client's expired session.
	doubtReadsMax = 10

	// callKeepMax is the largest combined request and reply size, in bytes, whose buffers are
	// pooled. It fits a list page (cut off at 256 KiB), since more pages are likely to follow.
	callKeepMax = 320 << 10

	// timeoutDefault is the default session timeout. It is much longer than a leader election.
	timeoutDefault = 10 * time.Second

	// serverDefault is the address of a server on the same machine with default settings.
	serverDefault = "127.0.0.1:7181"

	// loginRejectionsMax limits consecutive rejected logins. It allows three tries: the new secret,
	// the previous secret, and the new secret again. The third is needed if the cluster switched to
	// the new secret between the first two logins.
	loginRejectionsMax = 3

	// rereadWait is how long a new connection waits for a credential file to be reread before it
	// falls back on the previous credentials. rereadWaitMax applies instead to the first
	// connection, and if the previous credentials have expired or were rejected.
	rereadWait, rereadWaitMax = 100 * time.Millisecond, 30 * time.Second

	// renewalPatience is the minimum time for which an expired certificate counts as an outage,
	// because its renewal may be late. The Python and TypeScript clients wait as long.
	renewalPatience = 30 * time.Second

	// expiryMargin is the time allowed for an election, and for committing a session's expiry.
	expiryMargin = 20 * time.Second

	// relocateVariable names the environment variable that sets Config.Relocate.
	relocateVariable = "COXSWAIN_RELOCATE"

	// serversVariable names the environment variable used when Config lists no servers.
	serversVariable = "COXSWAIN_SERVERS"
)
