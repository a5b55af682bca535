package backend

import (
	"context"
	"crypto/x509"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// LargeBytes is the size at or above which a request must wait for memory.
	LargeBytes = 16 << 10
	// LargeResponseBytes is the size at or above which a response must wait for memory. The memory
	// that is charged for every call already covers a smaller response.
	LargeResponseBytes = 4 << 10
	// UnreadBytesMax is how much of a request a transport may buffer while the request waits for
	// memory. It is gRPC's smallest flow control window.
	UnreadBytesMax = 64 << 10
)

// RequestTimeout equals etcd's request timeout. Most etcd clients do not retry a request that times
// out.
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
	// Arrive records that a request has just been read, and returns its position in the order of
	// arrival.
	Arrive() Arrival
}

// Arrival orders a request among the others that a server has received.
type Arrival struct {
	Number uint64 // sequence number of the request
	Writes uint64 // number of writes proposed before the request arrived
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
	// Established marks the handshake as complete, which cancels its timeout. It fails if TLS is
	// required and the client has not used it. copies is the number of copies of a response that
	// the transport holds in memory.
	Established(copies int) error
	// Authenticate checks a password. It returns a token that any server accepts, and the revision
	// for the header of the response to that user.
	Authenticate(user, password string) (token string, revision znode.Zxid, err error)
	// Client returns the client that a token identifies. Without a token, that is the certificate's
	// user, or the anonymous user. If the login is new, its memory is charged at priority.
	Client(token string, priority budget.Priority) (Client, error)
}

// CallKind classifies etcd calls by how their memory is charged to the server's budget.
type CallKind int

const (
	// ShortCall is a call that does not wait for another client.
	ShortCall CallKind = iota
	// LongCall is a streaming call, such as Watch.
	LongCall
	// LockWait is a call that waits for a lock or for leadership.
	LockWait
	// Renewals is a stream of lease renewals. It is admitted when other streams no longer are.
	Renewals
	// Release is a short call that deletes keys or gives up a lease, a lock or a leadership.
	Release
)

// QuorumState describes a server's contact with the majority.
type QuorumState int

const (
	// InQuorum means that the server accepts requests. That includes the first seconds of an
	// outage.
	InQuorum QuorumState = iota
	// QuorumLost means that requests are rejected, but an election or a restart may soon restore
	// the quorum.
	QuorumLost
	// Isolated means that the outage has lasted so long that clients should try another server.
	Isolated
)

// Client is one login on a connection. It is safe for concurrent use.
type Client interface {
	// Do runs an operation. A read is linearizable unless stale is set. A write that fails with
	// [wire.CodeForgotten] may still take effect, at most once. quorumWait, at most
	// [RequestTimeout], is how long Do waits if the server knows that the quorum is lost.
	Do(ctx context.Context, op *kv.Op, stale bool, quorumWait time.Duration) (*kv.Result, Reservation, error)
	// Quorum returns the state of the client's server.
	Quorum() QuorumState
	// MajorityStopped reports whether so many voters refuse connections that no server can have a
	// quorum.
	MajorityStopped() bool
	// LockedOut reports whether the client lacks the login that the cluster or server demands.
	LockedOut() bool
	// ChargeCall charges the memory for a [LongCall], [LockWait] or [Renewals] until release is
	// called or the connection closes. It fails if no memory is available.
	ChargeCall(CallKind) (release func(), err error)
	// AwaitCall is like ChargeCall for a [ShortCall] or [Release]. If no memory is available, it
	// waits for up to [RequestTimeout] to acquire the semaphore slots, which represents the calls
	// that the connection's own charge already covers. A call that acquires it is not charged.
	// AwaitCall fails immediately only if there is not even enough memory for the call to wait.
	AwaitCall(ctx context.Context, kind CallKind, slots chan struct{}, requestBytes func() int) (release func(), err error)
	// Admit waits until there is memory for a request. It fails if too many requests are waiting.
	Admit(ctx context.Context, bytes int) (Admission, error)
	// Reserve waits until there is memory for a response.
	Reserve(ctx context.Context, bytes int) (Reservation, error)
	// Revision returns the revision for response headers in the client's keyspace, or 0 if the
	// client may not use any keyspace.
	Revision() znode.Zxid
	// Share charges a response that other clients may be sending too. Its bytes are counted only
	// once.
	Share(response []byte) Reservation
	// Usage returns the index of the last applied entry, the estimated size of the data, and
	// whether the cluster is full and rejects new data.
	Usage() (index uint64, bytes int64, full bool, err error)
	// Watch opens a stream of watches, which signals wake when it should be polled.
	Watch(wake chan<- struct{}) Stream
}

// An Admission is the memory reserved for a request. The caller must release it once the request
// has been served.
type Admission interface {
	// Received reports that the request has been read, so the client can no longer be evicted for
	// sending slowly.
	Received()
	Release()
}

// A Reservation is the memory reserved for a response. The caller must release it once the response
// has been sent. A small response has a nil Reservation.
type Reservation interface {
	// Sending reports that the response is being sent. If memory is short, the client may from now
	// on be evicted for reading slowly.
	Sending()
	// Encoded changes the reserved amount from the estimate to the size of the encoded response.
	// Call it only if nothing but the encoding remains in memory.
	Encoded(bytes int)
	// Sent records that the client has accepted more bytes. That counts as progress for all large
	// responses on the connection, and so protects them from eviction.
	Sent(bytes int)
	Release()
}

// Stream is a group of watches. It is not safe for concurrent use, and must be closed.
type Stream interface {
	// Add starts a watch at revision start, or after the current revision if start is 0. It also
	// returns the current revision.
	Add(span kv.Span, start znode.Zxid) (*kv.Watch, znode.Zxid, error)
	// Start is like Add without a start revision, for a request that was read at arrival. It waits
	// for a read barrier, which requests that arrived together share.
	Start(span kv.Span, arrival Arrival) (*kv.Watch, znode.Zxid, error)
	// Resume is like Add, for a watch that may come from a failed stream. If the server is full,
	// Resume fails with [wire.CodeBusy] for a while, so that the client tries another server.
	Resume(span kv.Span, start znode.Zxid) (*kv.Watch, znode.Zxid, error)
	Remove(*kv.Watch)
	// Poll returns the next events. A watch whose batch has an error is removed.
	Poll() ([]kv.Batch, error)
	// Progress returns the current revision, and calls visit for each watch that is up to date.
	Progress(visit func(*kv.Watch)) znode.Zxid
	Close()
}
