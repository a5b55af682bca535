package main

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

// reachMax is how long cox keeps retrying while every server refuses the connection. It is long
// enough to reach a server that is just starting, yet reports a wrong port within a second.
const reachMax = 750 * time.Millisecond

// An endpoint says how to reach a cluster and log in to it, and which subtree paths are relative to.
type endpoint struct {
	servers     []string
	tls         *tls.Config // nil for plaintext
	caFile      string
	login       login
	patient     bool   // wait for a server to start, until the context ends
	sessionName string // name for the next session; empty for the default

	namespace namespace.Scope // the selected namespace; it determines root
	root      string          // chroot that all paths are relative to; empty if none
	scope     namespace.Scope // the namespace at root; set by view

	address atomic.Value // string: the server that was dialed last
}

// config returns the client configuration for the endpoint's servers and login.
func (e *endpoint) config() client.Config {
	return client.Config{
		Servers: e.servers, Name: cmp.Or(e.sessionName, defaultSessionName()), TLS: e.tls,
		User: e.login.user, Password: e.login.password, Token: e.login.token, InsecureLogin: e.login.insecure,
		PasswordFile: e.login.passwordFile, TokenFile: e.login.tokenFile, CAFile: e.caFile,
		RetryFor: math.MaxInt64, // retry busy servers until --timeout ends the call

		DisableRenewal: true, // commands that can continue in a new session set Renew
	}
}

// dial opens a client. Without --waitforconnection, it gives up once reachMax has passed and no
// address has accepted a connection. Once a server accepts one, dial waits as long as ctx allows,
// because an election may be in progress.
func (e *endpoint) dial(ctx context.Context, config client.Config) (*client.Client, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var reached, unreachable atomic.Bool
	began, patient := time.Now(), e.patient
	giveUp := func() {
		if !patient && !reached.Load() && unreachable.Load() && time.Since(began) >= reachMax {
			cancel(errUnreachable)
		}
	}
	defer time.AfterFunc(reachMax, giveUp).Stop()
	ctx = reach.WithTrace(ctx, reach.Trace{
		Connected:   func(server string) { reached.Store(true); e.connected(server) },
		Unreachable: func() { unreachable.Store(true); giveUp() },
	})
	c, err := client.Dial(clientenv.WithoutNamespace(ctx), config)
	if err != nil {
		return nil, &openError{cause: err, reached: reached.Load(), ended: context.Cause(ctx)}
	}
	return c, nil
}

// server returns the address of the server to which the session is attached.
func (e *endpoint) server() string {
	addr, _ := e.address.Load().(string)
	return addr
}

// An openError reports that a session could not be opened.
type openError struct {
	cause   error // the error from client.Dial
	reached bool  // some server has accepted a connection
	ended   error // the context's cancellation cause, or nil
}

func (e *openError) Error() string { return e.cause.Error() }

func (e *openError) Unwrap() error { return e.cause }

// errUnreachable cancels a dial when no server has accepted a connection.
var errUnreachable = errors.New("no server reachable")

// isDialError reports whether no connection was made.
func isDialError(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// defaultSessionName returns the default session name, cox@HOST/PID, which identifies the process in
// listings.
func defaultSessionName() string {
	const hostMax = 64 // bytes; the servers accept 128 for the whole name
	name := "cox"
	if host, err := os.Hostname(); err == nil && len(host) <= hostMax {
		name += "@" + host
	}
	return name + "/" + strconv.Itoa(os.Getpid())
}

// connected records the server that has accepted a connection.
func (e *endpoint) connected(server string) { e.address.Store(server) }
