package session

import "time"

const (
	// queueBytesMax limits the encoded size of queued and in-flight requests. The server's limit on
	// unanswered writes (the write window) bounds only their number, and a thousand 1 MiB values
	// would take 1 GiB. A larger request is admitted when nothing else is in flight.
	queueBytesMax = 16 << 20

	// queueCallsMax limits the number of queued and in-flight requests, because the write window
	// does not apply to reads. Further callers block.
	queueCallsMax = 1 << 16

	// callsBehindEventsMax replaces queueCallsMax while replies are delayed by watch events. A
	// server stops reading from a connection with 4,096 pending requests, and would then not see
	// the pings that keep the session alive.
	callsBehindEventsMax = 4000

	// leavePatience is how long a move to a better server waits for the calls in flight to
	// complete. If no reply after which it is safe to disconnect arrives within twice that time,
	// the move is abandoned.
	leavePatience = 2 * time.Second

	// leaveTimeoutMin is the shortest session timeout with which a client moves to a better server.
	// Half of that timeout is enough to find another server if the better one fails during the
	// move.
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

	// The client pings the server once requests have gone unanswered for quietMax, or for a sixth
	// of the session timeout if that is less. Servers reply to pings immediately, even while writes
	// await a quorum.
	quietMax = 500 * time.Millisecond

	// silenceMin and silenceMax clamp how long a server may stay silent with requests outstanding
	// before it is presumed dead or suspended. The limit is a third of the session timeout, which
	// leaves time to fail over.
	silenceMin = 300 * time.Millisecond
	silenceMax = 2 * time.Second

	// uploadBytesMin is the size of outstanding requests from which a server's silence may be due
	// to a slow upload. uploadRateMin is the slowest upload rate that the client allows for, in
	// bytes per second (1 Mbit/s).
	uploadBytesMin = 32 << 10
	uploadRateMin  = 125_000

	// turnWaitMax is how long large requests may go unanswered by a server that still answers
	// pings. It leaves time for 50 earlier writes of 1 MB to be replicated at 20 Mbit/s.
	turnWaitMax = time.Minute

	// resendsMax is the number of consecutive resends without progress after which the client tries
	// another connection.
	resendsMax = 8

	// outcomeWaitMax is how long the writes that were pending when a session ended wait for the
	// next session to look up their outcomes. That usually takes a second, but the limit also
	// allows for a leader election.
	outcomeWaitMax = 30 * time.Second
)
