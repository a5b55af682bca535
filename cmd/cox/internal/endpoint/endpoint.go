package endpoint

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
	"github.com/coxswain-io/coxswain/internal/network/reach"
)

// ReachMax is how long cox keeps retrying while every server refuses the connection. It is long
// enough to reach a server that is just starting, yet reports a wrong port within a second.
const ReachMax = 750 * time.Millisecond

// An Endpoint says how to reach a cluster and log in to it, and which subtree paths are relative
// to.
type Endpoint struct {
	Servers     []string
	TLS         *tls.Config // nil for plaintext
	CAFile      string
	Login       Login
	Patient     bool   // wait for a server to start, until the context ends
	SessionName string // name for the next session; empty for the default

	Namespace namespace.Scope // the selected namespace; it determines root
	Root      string          // chroot that all paths are relative to; empty if none
	Scope     namespace.Scope // the namespace at root; set by view

	address atomic.Value // string: the server that was dialed last
}

// Config returns the client configuration for the endpoint's servers and login.
func (e *Endpoint) Config() client.Config {
	return client.Config{
		Servers: e.Servers, Name: cmp.Or(e.SessionName, defaultSessionName()), TLS: e.TLS,
		User: e.Login.User, Password: e.Login.password, Token: e.Login.Token, InsecureLogin: e.Login.Insecure,
		PasswordFile: e.Login.PasswordFile, TokenFile: e.Login.TokenFile, CAFile: e.CAFile,
		RetryFor: math.MaxInt64, // retry busy servers until --timeout ends the call

		DisableRenewal: true, // commands that can continue in a new session set Renew
	}
}

// Dial opens a client. Without --waitforconnection, it gives up once ReachMax has passed and no
// address has accepted a connection. Once a server accepts one, dial waits as long as ctx allows,
// because an election may be in progress.
func (e *Endpoint) Dial(ctx context.Context, config client.Config) (*client.Client, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var reached, unreachable atomic.Bool
	began, patient := time.Now(), e.Patient
	giveUp := func() {
		if !patient && !reached.Load() && unreachable.Load() && time.Since(began) >= ReachMax {
			cancel(errUnreachable)
		}
	}
	defer time.AfterFunc(ReachMax, giveUp).Stop()
	ctx = reach.WithTrace(ctx, reach.Trace{
		Connected:   func(server string) { reached.Store(true); e.Connected(server) },
		Unreachable: func() { unreachable.Store(true); giveUp() },
	})
	c, err := client.Dial(clientenv.WithoutNamespace(ctx), config)
	if err != nil {
		return nil, &OpenError{Cause: err, Reached: reached.Load(), Ended: context.Cause(ctx)}
	}
	return c, nil
}

// Server returns the address of the server to which the session is attached.
func (e *Endpoint) Server() string {
	addr, _ := e.address.Load().(string)
	return addr
}

// An OpenError reports that a session could not be opened.
type OpenError struct {
	Cause   error // the error from client.Dial
	Reached bool  // some server has accepted a connection
	Ended   error // the context's cancellation cause, or nil
}

func (e *OpenError) Error() string { return e.Cause.Error() }

func (e *OpenError) Unwrap() error { return e.Cause }

// errUnreachable cancels a dial when no server has accepted a connection.
var errUnreachable = errors.New("no server reachable")

// IsDialError reports whether no connection was made.
func IsDialError(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// defaultSessionName returns the default session name, cox@HOST/PID, which identifies the process
// in listings.
func defaultSessionName() string {
	const hostMax = 64 // bytes; the servers accept 128 for the whole name
	name := "cox"
	if host, err := os.Hostname(); err == nil && len(host) <= hostMax {
		name += "@" + host
	}
	return name + "/" + strconv.Itoa(os.Getpid())
}

// Connected records the server that has accepted a connection.
func (e *Endpoint) Connected(server string) { e.address.Store(server) }
