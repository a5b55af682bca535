package gateway

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/pool"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

// callerOf returns the caller of r, without verifying its credentials.
func callerOf(r *http.Request) (pool.Caller, error) {
	c := pool.Caller{Priority: priorityOf(r)}
	c.Token = r.Header.Get(sessionHeader)
	if c.Token != "" {
		var err error
		c.Token = strings.TrimSuffix(c.Token, secretSuffix)
		if c.Session, err = client.ParseHandover(c.Token); err != nil {
			return c, problem.BadRequest("invalid session token in the %s header; use the one from POST /v1/sessions: %v", sessionHeader, err)
		}
	}
	// Of the requests without a Content-Length, treat only PUTs as uploads. They usually stream a
	// file, whereas other requests may lack a length only because some HTTP/2 clients never send
	// one.
	c.Uploads = c.Session.IsZero() && (r.ContentLength > smallBodyBytes || r.ContentLength < 0 && r.Method == http.MethodPut)
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return c, fmt.Errorf("invalid client address: %w", err)
	}
	c.From = net.TCPAddrFromAddrPort(from)
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		c.Certificate = r.TLS.VerifiedChains[0][0]
	}
	header := r.Header.Get("Authorization")
	if header == "" {
		return c, nil
	}
	if user, password, ok := r.BasicAuth(); ok {
		c.User, c.Secret = user, password
		if password != "" {
			return c, nil
		}
	}
	if scheme, token, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
		user, _, named := strings.Cut(token, ":")
		if named {
			c.User, c.Secret, c.Bearer = user, token, true
			return c, nil
		}
	}
	return c, problem.Of(wire.CodeAuthFailed, "Authorization: want Basic with a user and a password, or Bearer with a token, which has the form USER:TEXT")
}
