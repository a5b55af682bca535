package server

import (
	"crypto/x509"
	"errors"
	"net"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/ports/native/clientport"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

// Connect opens an in-process connection on behalf of a remote client, as a gateway does. It is
// treated as a client port connection from that address with that verified certificate, which may
// be nil.
func (s *Server) Connect(from net.Addr, certificate *x509.Certificate) (net.Conn, error) {
	return s.connect(from, certificate, localOptions{})
}

// ConnectPooled is like Connect, for the pooled session in which a gateway serves a remote client's
// requests and lock waits. The gateway must be able to reopen that session after a restart or an
// idle period. The session is therefore exempt from session limits, and its one-shot watches are
// exempt from watch limits. The gateway itself must limit these sessions and watches.
func (s *Server) ConnectPooled(from net.Addr, certificate *x509.Certificate) (net.Conn, error) {
	return s.connect(from, certificate, localOptions{pooled: true})
}

// ConnectReader opens an in-process connection for a component that publishes a subtree, such as
// the DNS server. The connection can read path and its descendants without a login, regardless of
// their ACLs. It can also read the namespace records, and the same path relative to each
// namespace's root, but nothing else.
func (s *Server) ConnectReader(path string) (net.Conn, error) {
	return s.connect(thisServer, nil, localOptions{caller: access.NamespacesReader(path)})
}

// Published reports for each of the paths whether DNS may reveal the service instance there. It
// returns nil while the server is loading a snapshot.
func (s *Server) Published(paths []string) (published []bool) {
	s.replica.read(func(st *store) {
		if st.emptied {
			return
		}
		published = make([]bool, len(paths))
		for i, path := range paths {
			published[i] = st.Publishes(path)
		}
	})
	return published
}

// PublishingRules returns a value that changes whenever [Server.Published] may have changed for an
// existing node. It does not wait for the state lock.
func (s *Server) PublishingRules() [2]uint64 {
	return [2]uint64{s.replica.published.accessVersion.Load(), s.replica.published.aclChanges.Load()}
}

// ConnectAdministrator opens an in-process connection with every permission, for a component that
// must clean up after a client whose permissions were revoked.
func (s *Server) ConnectAdministrator() (net.Conn, error) {
	return s.connectAdministrator("")
}

func (s *Server) connectAdministrator(payer string) (net.Conn, error) {
	super := new(access.Table).StrictCaller(access.Identity{Super: true})
	return s.connect(thisServer, nil, localOptions{caller: super, payer: payer})
}

// MemoryBudget returns the memory for clients, for the use of package gateway.
func (s *Server) MemoryBudget() *budget.Pool { return &s.budget }

var thisServer = &net.UnixAddr{Name: "this server", Net: "unix"}

func (s *Server) pipe(from net.Addr, certificate *x509.Certificate) (net.Conn, *clientport.Inside, error) {
	if s.config.Pipe == nil {
		return clientport.Connect(from, certificate)
	}
	client, socket := s.config.Pipe()
	return client, clientport.NewInside(socket, from, certificate), nil
}

// localOptions describe an in-process connection.
type localOptions struct {
	caller *access.Caller // fixed permissions; nil if they follow from the login
	payer  string         // the user whose namespace is charged, unless the client logs in
	pooled bool
}

func (s *Server) connect(from net.Addr, certificate *x509.Certificate, o localOptions) (net.Conn, error) {
	client, socket, err := s.pipe(from, certificate)
	if err != nil {
		return nil, err
	}
	c := newConn(&s.backend, socket, newNativeConn)
	c.principal.Fixed, c.local, c.pooled, c.fixedBytes = o.caller, true, o.pooled, localConnectionBytes
	if o.payer != "" {
		_ = c.charge(o.payer, budget.Always)
	}
	// Close marks the server as draining before it waits for s.tasks, so this task cannot start
	// after that wait has begun.
	started := s.conns.unlessDraining(func() { s.tasks.Go(func() { c.accept()() }) })
	if !started {
		_, _ = client.Close(), socket.Close()
		c.holder.Close()
		return nil, errors.New(drainingDetail)
	}
	return &localConn{client, s, c}, nil
}
