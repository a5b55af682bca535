package server

import (
	"crypto/x509"
	"net"

	"github.com/coxswain-io/coxswain/server/login"
	"github.com/coxswain-io/coxswain/wire"
)

// CheckLogin returns why a client could not log in now, as an error that matches a [wire.Code]:
// AuthFailed, or the retryable Busy and NoQuorum. A program that acts for clients (see
// [Server.Connect]) calls it for each request. Credentials are checked after a read barrier, so
// every acknowledged change to them counts.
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

// ChecksLogins reports whether the cluster's feature level supports logins. If not,
// [Server.CheckLogin] accepts any credentials without verifying them.
func (s *Server) ChecksLogins() bool { return s.replica.hasAccess() }
