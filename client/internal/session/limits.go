package session

import "time"

const (
	// queueBytesMax limits the encoded size of queued and in-flight requests. The write window
	// limits only their number, and a thousand 1 MiB values would take 1 GiB. A larger request is
	// admitted when nothing else is in flight.
	queueBytesMax = 16 << 20

	// queueCallsMax limits the number of queued and in-flight requests, since reads have no window.
	// Further callers block.
	queueCallsMax = 1 << 16

	// callsBehindEventsMax replaces queueCallsMax while replies wait behind events. A server stops
	// reading at 4,096 pending requests, and would then miss the pings.
	callsBehindEventsMax = 4000

	// leavePatience is how long a move waits for the calls in flight to complete. If no suitable
	// reply arrives within twice that time, the move is abandoned.
	leavePatience = 2 * time.Second

	// leaveTimeoutMin is the shortest timeout of a session that moves. Half of it is enough to find
	// another server if the better one fails at that moment.
	leaveTimeoutMin = 4 * time.Second

	// pingsMax limits the unanswered pings.
	pingsMax = 8

	// readyKeepMax is the largest length at which the slice Ready.Calls is kept for reuse.
	readyKeepMax = 1 << 10

	// pingsPerTimeout is the number of pings an idle client sends per session timeout, enough to
	// tolerate two losses. pingEveryMin and pingEveryMax clamp the interval.
	pingsPerTimeout = 3
	pingEveryMin    = 100 * time.Millisecond
	pingEveryMax    = 10 * time.Second

	// never is the ping interval of a client that does not keep its session alive. It far exceeds
	// the session timeout.
	never = 1000 * time.Hour

	// quietMax, or a sixth of the session timeout if less, is how long requests may go unanswered
	// before the server is pinged. Servers reply to pings immediately, even while writes await a
	// quorum.
	quietMax = 500 * time.Millisecond

	// silenceMin and silenceMax clamp how long a server may stay silent with requests outstanding
	// before it is presumed dead or suspended. The limit is a third of the session timeout, which
	// leaves time to fail over.
	silenceMin = 300 * time.Millisecond
	silenceMax = 2 * time.Second

	// uploadBytesMin is the size from which outstanding requests can explain a server's silence,
	// and uploadRateMin the slowest link allowed for, in bytes per second (1 Mbit/s).
	uploadBytesMin = 32 << 10
	uploadRateMin  = 125_000

	// turnWaitMax is how long large requests may wait at a server that answers pings. It allows for
	// 50 writes of 1 MB ahead of them at 20 Mbit/s.
	turnWaitMax = time.Minute

	// resendsMax is the number of consecutive resends without progress after which the client tries
	// another connection.
	resendsMax = 8

	// outcomeWaitMax is how long writes pending when a session ended wait for the next session to
	// query their outcomes. That usually takes a second, since the service has just responded; the
	// limit allows for an election.
	outcomeWaitMax = 30 * time.Second
)
