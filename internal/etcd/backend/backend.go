package backend

import (
	"context"
	"crypto/x509"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// LargeBytes is the size from which a request must wait for memory.
	LargeBytes = 16 << 10
	// LargeResponseBytes is the same for a response. Smaller ones are part of their call's charge.
	LargeResponseBytes = 4 << 10
	// UnreadBytesMax is how much of a request a transport may buffer while it waits. It is gRPC's
	// smallest flow control window.
	UnreadBytesMax = 64 << 10
)

// RequestTimeout is etcd's. Most of its clients do not retry a request that times out.
const RequestTimeout = 7 * time.Second

// ErrNoLogin is the error of an anonymous client in a cluster that requires logins.
var ErrNoLogin = &znode.Error{Code: znode.CodeNoAuth, Detail: "log in first"}

// Server is one member of a cluster.
type Server interface {
	// Serve calls handle in a new goroutine for each admitted connection, until the server drains.
	Serve(handle func(Conn))
	// Status describes this server without contacting others.
	Status() Status
	// TxnOpsMax returns the limit on a transaction's conditions and on each of its branches.
	TxnOpsMax() int
	// Cluster asks all members for their health.
	Cluster(context.Context) health.Cluster
	// Arrive returns the arrival of a request that has just been read.
	Arrive() Arrival
}

// Arrival orders a request among the others that a server has received.
type Arrival struct {
	Number uint64 // counts arrivals
	Writes uint64 // proposed before it
}

// Status is the state of a server.
type Status struct {
	Cluster, Member, Leader, Term uint64
	// Err is why the server cannot keep its watches current, or nil. It is set after a few seconds
	// without a quorum.
	Err error
}

// Conn is a client's connection. It is safe for concurrent use, and must be closed.
type Conn interface {
	net.Conn
	// NetConn returns the socket beneath TLS.
	NetConn() net.Conn
	// OffersHTTP1 reports whether the client offered HTTP/1.1 in a TLS handshake. It may be called
	// after a successful Read.
	OffersHTTP1() bool
	// Certificate returns the client's verified certificate, or nil.
	Certificate() *x509.Certificate
	// Established ends the handshake timeout. It fails if the client lacks the required TLS. copies is
	// how often the transport holds a response in memory.
	Established(copies int) error
	// Authenticate checks a password and returns a token that any server accepts, and the user's header
	// revision.
	Authenticate(user, password string) (token string, revision znode.Zxid, err error)
	// Client returns the client that a token identifies. Without a token, that is the user of the
	// certificate, or the anonymous user. priority is that of the call, for a login that is new.
	Client(token string, priority budget.Priority) (Client, error)
}

// CallKind classifies calls by how they are charged.
type CallKind int

const (
	// ShortCall waits for no other client.
	ShortCall CallKind = iota
	// LongCall is a stream.
	LongCall
	// LockWait waits for a lock or a leadership.
	LockWait
	// Renewals is a stream of lease renewals. It is admitted when other streams no longer are.
	Renewals
	// Release is a short call that deletes keys or gives up a lease, a lock or a leadership.
	Release
)

// QuorumState describes a server's contact with the majority.
type QuorumState int

const (
	// InQuorum includes the first seconds of an outage, in which requests are still accepted.
	InQuorum QuorumState = iota
	// QuorumLost means that requests are rejected, but an election or a restart may soon end that.
	QuorumLost
	// Isolated means that the outage has lasted so long that clients should try another server.
	Isolated
)

// Client is one login on a connection. It is safe for concurrent use.
type Client interface {
	// Do runs an operation. A read is linearizable unless stale is set. A write that fails with
	// [wire.CodeForgotten] may still take effect, once. quorumWait, at most [RequestTimeout], is how
	// long it waits for a quorum that the server knows to be lost.
	Do(ctx context.Context, op *kv.Op, stale bool, quorumWait time.Duration) (*kv.Result, Reservation, error)
	// Quorum returns the state of the client's server.
	Quorum() QuorumState
	// LockedOut reports whether the client is anonymous although logins are required.
	LockedOut() bool
	// ChargeCall takes the memory for a [LongCall], [LockWait] or [Renewals] until release or the end
	// of the connection. It fails if there is none.
	ChargeCall(CallKind) (release func(), err error)
	// AwaitCall is like ChargeCall for the other kinds. If there is no memory, the call waits for up to
	// [RequestTimeout] to take one of the semaphore slots, which its connection has paid for. It fails
	// at once only if there is no memory to wait in either.
	AwaitCall(ctx context.Context, kind CallKind, slots chan struct{}, requestBytes func() int) (release func(), err error)
	// Admit waits until there is memory for a request. It fails if too many requests are waiting.
	Admit(ctx context.Context, bytes int) (Admission, error)
	// Reserve waits until there is memory for a response.
	Reserve(ctx context.Context, bytes int) (Reservation, error)
	// Revision returns the header revision of the client's keyspace, or 0 if it may use none.
	Revision() znode.Zxid
	// Share charges a response that other clients may be sending too. It is paid for once.
	Share(response []byte) Reservation
	// Usage returns the index of the last applied entry, the estimated size of the data, and whether
	// the cluster rejects more.
	Usage() (index uint64, bytes int64, full bool, err error)
	// Watch opens a stream of watches, which signals wake when it should be polled.
	Watch(wake chan<- struct{}) Stream
}

// Admission is the memory of a request, which must be released when it has been served.
type Admission interface {
	// Received ends the time in which the client must keep sending if memory is short.
	Received()
	Release()
}

// Reservation is the memory of a response, which must be released when it has been sent. It is nil
// for a small response.
type Reservation interface {
	// Sending starts the time within which the client must read the response if memory is short.
	Sending()
	// Encoded replaces the estimate by the size of the response, if nothing else is kept of it.
	Encoded(bytes int)
	// Sent records progress, which counts for all large responses of the connection.
	Sent(bytes int)
	Release()
}

// Stream is a group of watches. It is not safe for concurrent use, and must be closed.
type Stream interface {
	// Add starts a watch at a revision, or for 0 after the current one, which it returns.
	Add(span kv.Span, start znode.Zxid) (*kv.Watch, znode.Zxid, error)
	// Start is like Add without a revision, for a request that arrived earlier. Requests that have
	// arrived together share one barrier.
	Start(span kv.Span, arrival Arrival) (*kv.Watch, znode.Zxid, error)
	// Resume is like Add, for a watch that may come from a stream that has failed. If the server is
	// full it fails with [wire.CodeBusy] for a while, so that the client tries another.
	Resume(span kv.Span, start znode.Zxid) (*kv.Watch, znode.Zxid, error)
	Remove(*kv.Watch)
	// Poll returns the next events. A watch whose batch has an error is removed.
	Poll() ([]kv.Batch, error)
	// Progress returns the current revision, and calls visit with each watch that has all its events.
	Progress(visit func(*kv.Watch)) znode.Zxid
	Close()
}
