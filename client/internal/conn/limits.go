package conn

import "time"

const (
	// dialTimeout is the connect timeout per address, about ten times what a server on the same
	// continent needs.
	dialTimeout = 2 * time.Second

	// provokeTimeout bounds the wait for a response from a suspected HTTP server.
	provokeTimeout = 500 * time.Millisecond

	// lastWordsMax is how long a client keeps reading from a server after a write to it has failed.
	lastWordsMax = time.Second

	// backoffMin and BackoffMax bound the delay after a failed round of all servers or a rejected
	// write. The delay doubles each time. Jitter of up to half the delay keeps clients that were
	// disconnected together from reconnecting together.
	backoffMin = 20 * time.Millisecond
	BackoffMax = time.Second

	// steadyAfter is how long a connection must last to reset the count of consecutive failures. It
	// prevents a tight loop against a server that accepts and then drops clients.
	steadyAfter = time.Second

	// nearMargin is how much shorter a server's round-trip time must be for it to count as better.
	// The difference between availability zones in one region is smaller than this.
	nearMargin = 5 * time.Millisecond

	// A survey probes the other servers to find a better one. The mean pause before a survey starts
	// at surveyPauseMin, so that short-lived clients never run one, and quadruples each time up to
	// surveyPauseMax. After a slow handshake it starts higher, at surveyPausePerHandshake times the
	// handshake's duration.
	surveyPauseMin          = 4 * time.Second
	surveyPauseMax          = time.Minute
	surveyPausePerHandshake = 20

	// A client does not move to a server for penaltyMin after that server has failed. The penalty
	// doubles with each further failure up to penaltyMax, and is reset after penaltyMemory without
	// a failure. Failures within sameOutage count once, since a client may reconnect several times
	// during an election.
	penaltyMin    = 5 * time.Minute
	penaltyMax    = 80 * time.Minute
	penaltyMemory = 24 * time.Hour
	sameOutage    = 10 * time.Second

	// probeRoundTrips is the number of round trips that a probe takes: one each for TCP, TLS and
	// the hello.
	probeRoundTrips = 3

	// A server must be better in surveyRounds consecutive rounds of probes, so that latency noise
	// rarely causes a move.
	surveyRounds     = 3
	surveyRoundPause = 500 * time.Millisecond

	// BufferKeepMax is the size in bytes of the largest buffer kept for reuse, so that one large
	// value does not pin memory indefinitely.
	BufferKeepMax = 64 << 10
)
