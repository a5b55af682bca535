package pool

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
)

// A Caller identifies the sender of a request.
type Caller struct {
	User, Secret string // password or token login; empty if anonymous or identified by certificate
	Bearer       bool   // the secret is a token
	Certificate  *x509.Certificate
	From         net.Addr

	Session client.Handover // the session named in the header; zero for the pooled one
	Token   string          // the session's token, as sent in the header
	Uploads bool            // the request has a large body; see [Pool.Share]
	Stale   bool            // the request is a stale read that names no session, and so needs no quorum

	// Priority is the request's priority for the memory budget. A connection opened for the request
	// gets at least [budget.Connect].
	Priority budget.Priority

	pooled  bool // the client's session belongs to the gateway's pool; set by [Pool.join]
	gateway bool // the gateway itself, with every permission

	// delegator is set if the caller is a delegate, an internal client that reads on behalf of all
	// users of one namespace. It is the existing connection whose Delegate method opens the
	// delegate's connection.
	delegator inprocess.Peer
	namespace string
}

// Gateway is the gateway acting with its own permissions. Health checks use it to mark an
// instance critical when the user who registered the instance can no longer write it.
var Gateway = Caller{gateway: true}

// AnonymousReader reads the data for the event streams of anonymous users.
var AnonymousReader = Caller{From: nowhere}

// nowhere is the address of the anonymous reader.
var nowhere = &net.UnixAddr{Name: "this server", Net: "unix"}

// Delegate returns the caller that reads on behalf of all users in the namespace of the existing
// connection end.
func Delegate(end inprocess.Peer) Caller {
	return Caller{gateway: true, delegator: end, namespace: end.Namespace()}
}

// IsReader reports whether c is one of the internal callers that read data for event streams of
// several users: a delegate or the anonymous reader.
func (c Caller) IsReader() bool { return c.delegator != nil || c.From == net.Addr(nowhere) }

// WithoutSession returns a copy of c that uses the gateway's pooled session instead of the session
// named in the request.
func (c Caller) WithoutSession() Caller {
	c.Session, c.Token = client.Handover{}, ""
	return c
}

// A key identifies a caller. Callers with the same key have the same permissions.
type key struct {
	// login is an HMAC of the credentials under a random key of this process, so that the secrets
	// cannot be recovered from it by brute force.
	login       [sha256.Size]byte
	certificate [sha256.Size]byte
	from        netip.Addr
}

// keyOf returns the key of a caller.
func (c *Pool) keyOf(who Caller) (k key) {
	h := hmac.New(sha256.New, c.secret[:])
	fmt.Fprintf(h, "%d %s %s %t %t %t %t %s %t %s", len(who.User), who.User, who.Secret, who.Bearer, who.Stale, who.Uploads, who.gateway, who.Token, who.delegator != nil, who.namespace)
	h.Sum(k.login[:0])
	if who.Certificate != nil {
		k.certificate = sha256.Sum256(who.Certificate.Raw)
	}
	if addr, ok := who.From.(*net.TCPAddr); ok {
		k.from = addr.AddrPort().Addr().Unmap()
	}
	return k
}
