package servertest

import "time"

const (
	// readyTimeout bounds the wait for servers to become ready. It is generous to allow for busy
	// machines and the race detector.
	readyTimeout = time.Minute

	// closeTimeout is how long a client may take to close its session at the end of a test.
	closeTimeout = 10 * time.Second

	// virtualDelay is the latency on each side of the client proxy in virtual time. Without it, a
	// loop of requests would never let the clock advance.
	virtualDelay = 250 * time.Microsecond

	// virtualPort is the first port of a virtual cluster. It is privileged and unassigned, so that a
	// client that omits Cluster.DialContext does not write to a real server on this machine.
	virtualPort = 1002

	// drainTimeout is how long a server may take to drain.
	drainTimeout = 20 * time.Second

	// settleTimeout bounds each wait in [Cluster.Advance] for a leader, pending proposals or a ping
	// reply. It is long enough for many elections. If it expires, the clock advances anyway.
	settleTimeout = 5 * time.Second

	// framesWaitingMax limits the frames queued in each direction of a connection. At the limit the
	// proxy stops reading from the sender.
	framesWaitingMax = 256
)
