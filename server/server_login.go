package server

import (
	"crypto/x509"
	"net"

	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/wire"
)

// CheckLogin returns nil if a client could log in now with these credentials. Otherwise the error
// matches a [wire.Code]: AuthFailed, or the retryable Busy or NoQuorum. A program that acts for
// clients (see [Server.Connect]) calls it for each request. Credentials are checked after a read
// barrier, so the result reflects every acknowledged change to them.
func (s *Server) CheckLogin(from net.Addr, certificate *x509.Certificate, user, secret string) error {
	_, err := s.logins.logIn(0, from, login.Attempt{User: user, Secret: wire.Secret(secret), Certificate: certificate}, forSession)
	return err
}

// CheckStaleLogin is like CheckLogin for stale reads. It can succeed without a quorum once the
// server has replayed its log.
func (s *Server) CheckStaleLogin(from net.Addr, certificate *x509.Certificate, user, secret string) error {
	_, err := s.logins.logIn(0, from, login.Attempt{User: user, Secret: wire.Secret(secret), Certificate: certificate}, forStaleReads)
	return err
}
