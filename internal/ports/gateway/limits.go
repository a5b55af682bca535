package gateway

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// smallBodyBytes is the size up to which a body needs no memory reservation, so that large
	// uploads cannot starve session renewals and lock requests. Only the connection limit bounds
	// the total size of such bodies.
	smallBodyBytes = 4 << 10

	// replicationRateMin is the slowest supported replication, in bytes per second: 4 Mbit/s shared
	// by four followers.
	replicationRateMin = 125_000

	// bodyWaitMax is how long a request waits for the memory to read its body.
	bodyWaitMax = 5 * time.Second

	// responseWaitMax is how long a request waits for response memory, which slow clients may be
	// holding. It leaves time for the request itself within a typical proxy timeout of one minute.
	responseWaitMax = 45 * time.Second

	// streamsDefault limits the event streams and lock waits of a gateway without a Listener.
	streamsDefault = 10_000
)

// limit identifies a resource whose exhaustion rejects requests.
type limit int

const (
	limitConnections limit = iota
	limitStreams
	limitBodies
)

var limitNames = [...]string{"connections", "streams", "bodies"}

// limits accounts for the resources that requests use.
type limits struct {
	server   Server
	rejected [len(limitNames)]atomic.Uint64

	dedicated   streamCount // HTTP/1 streams, each of which occupies a connection
	multiplexed streamCount // HTTP/2 streams
}

// A streamCount enforces a limit that is shared by several owners, which are namespaces or client
// addresses. It tracks each owner's usage, which is a number of streams or of buffered bytes.
type streamCount struct {
	max int

	mu      sync.Mutex
	streams int
	byOwner map[string]int
}

func newLimits(s Server, streams int) *limits {
	return &limits{
		server:      s,
		dedicated:   streamCount{max: streams, byOwner: map[string]int{}},
		multiplexed: streamCount{max: multiplexedStreamsMax, byOwner: map[string]int{}},
	}
}

// reject counts a request that exceeds a limit, reports it to the server, and returns its error
// response.
func (l *limits) reject(which limit, format string, args ...any) *problem.Problem {
	l.rejected[which].Add(1)
	reason := fmt.Sprintf(format, args...)
	l.server.ReportHTTPLimit(reason)
	return problem.Of(wire.CodeBusy, reason+"; retry later or use another server")
}

// rejectBodies is like reject, for a request body or response for which there is no memory.
func (l *limits) rejectBodies(what string) *problem.Problem {
	return l.reject(limitBodies, "HTTP %s have used up their share of --memory-limit", what)
}

// rejectIfFull converts err to a stream limit rejection if it is a [*budget.Full]. Otherwise it
// returns err unchanged.
func (l *limits) rejectIfFull(err error) error {
	if full, ok := errors.AsType[*budget.Full](err); ok {
		return l.reject(limitStreams, "%s", full.Reason())
	}
	return err
}

// admitStream reserves a slot and memory for an event stream or a lock wait.
func (r *request) admitStream() (release func(), err error) {
	l, namespace := r.gateway.limits, r.shared.Peer().Namespace()
	if err := r.keep(streamBytes); err != nil {
		return nil, err
	}
	count := &l.dedicated
	if isMultiplexed(r.Request) {
		count = &l.multiplexed
	}
	if limit, ok := count.add(namespace, 1); !ok {
		p := l.reject(limitStreams, "HTTP stream and wait limit (%d) reached", limit)
		p.Disconnect = true
		return nil, p
	}
	return func() { count.remove(namespace, 1) }, nil
}

// streamsScarce reports whether over three quarters of the HTTP/1 or HTTP/2 stream limit is in use.
// If so, streams whose clients have stopped reading are closed.
func (l *limits) streamsScarce() bool { return max(l.dedicated.load(), l.multiplexed.load()) > 0.75 }

// add reserves n units for owner if they fit, and returns the limit that applied and whether they
// did. Unless owner is "", it may use only seven eighths of the capacity that other owners are not
// using.
func (l *streamCount) add(owner string, n int) (limit int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.byOwner[owner]
	limit = l.max - (l.streams - own)
	if owner != "" {
		limit -= limit / 8
	}
	ok = own+n <= limit
	if ok {
		l.streams, l.byOwner[owner] = l.streams+n, own+n
	}
	return limit, ok
}

func (l *streamCount) remove(owner string, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streams -= n
	l.byOwner[owner] -= n
	if l.byOwner[owner] == 0 {
		delete(l.byOwner, owner)
	}
}

// load returns the used fraction of the limit.
func (l *streamCount) load() float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return float64(l.streams) / float64(max(l.max, 1))
}
