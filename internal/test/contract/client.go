package contract

import (
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// Errors that all protocols report. They mean that the request had no effect. After any other
// error the outcome is unknown.
var (
	ErrDenied   = errors.New("login or permission denied")
	ErrHeld     = errors.New("held by another session")
	ErrRejected = errors.New("guard failed or node missing")
)

// Client is one session. It is not safe for concurrent use.
type Client interface {
	// Get is a linearizable read.
	Get(ctx context.Context, path string) (client.Node, error)
	// Set writes at most once, and retries where the protocol makes that safe.
	Set(ctx context.Context, path, data string, guard Guard) (client.Stat, error)
	CreateEphemeral(ctx context.Context, path string) error

	// Lock acquires a lock below /locks, or returns ErrHeld after wait.
	Lock(ctx context.Context, path string, wait time.Duration) (Hold, error)
	// Campaign wins an election below /elections, or returns ErrHeld after wait.
	Campaign(ctx context.Context, path, value string, wait time.Duration) (Hold, error)
	Release(ctx context.Context, hold Hold) error
	// Holders returns the nodes that diagnostics show as holding a lock in a live session.
	Holders(ctx context.Context, path string) ([]string, error)
	// Leader returns the leader's value, or "" if there is no leader.
	Leader(ctx context.Context, path string) (string, error)

	// Watch calls report for each change to path after since, across reconnects, until ctx is done
	// or the watch fails. It may run concurrently with the other methods.
	Watch(ctx context.Context, path string, since client.Zxid, report func(client.Event)) error

	// Renew restarts the session timeout.
	Renew(ctx context.Context) error
	// Close ends the session. It frees local resources even if it fails.
	Close(ctx context.Context) error
}

// Hold is a granted lock or leadership.
type Hold struct {
	Node  string
	Fence client.Zxid
}

// Guard is the condition of a write. The zero value is unconditional.
type Guard struct {
	Version *int64
	Hold    *Hold
}

// Endpoint holds the addresses of one server.
type Endpoint struct{ Native, ZooKeeper, HTTP, Etcd string }

// Options configure a Client.
type Options struct {
	Endpoints []Endpoint
	Token     client.Secret
	TTL       time.Duration // session timeout
}

// Protocol is one way to reach the service.
type Protocol struct {
	Name string
	Dial func(context.Context, *Deployment, Options) (Client, error)
}

// The protocols under test.
var (
	Native    = Protocol{"native", dialNative}
	ZooKeeper = Protocol{"zookeeper", dialZooKeeper}
	SASL      = Protocol{"sasl", dialSASL} // uses only the user name in Options.Token
	HTTP      = Protocol{"http", dialHTTP}
	Cox       = Protocol{"cox", dialCox}
	Etcd      = Protocol{"etcd", dialEtcd} // shares only the nodes below KeysRoot, and no locks, with the others

	Protocols = []Protocol{Native, ZooKeeper, HTTP, Cox, SASL, Etcd}
)

// sharesLocks reports whether the locks and elections of p exclude those of other.
func (p Protocol) sharesLocks(other Protocol) bool {
	return (p.Name == Etcd.Name) == (other.Name == Etcd.Name)
}

const (
	// pollInterval separates retries and polls.
	pollInterval = 25 * time.Millisecond
	// attemptTimeout is how long a client waits for one server before it tries the next.
	attemptTimeout = 3 * time.Second
)

// pause waits for d and reports whether ctx is still live.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func nativeAddrs(endpoints []Endpoint) (addrs []string) {
	for _, e := range endpoints {
		addrs = append(addrs, e.Native)
	}
	return addrs
}
