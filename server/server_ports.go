package server

import (
	"errors"
	"net"
	"slices"

	"github.com/coxswain-io/coxswain/internal/network/clientcerts"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
)

// Etcd returns the server's side of the port at [Config].EtcdAddr, for the serve command.
func (s *Server) Etcd() etcd.Server { return &s.etcd }

// ClientAddr returns the address of the client port, including the port chosen for port 0.
func (s *Server) ClientAddr() string { return s.ports.native.Addr().String() }

// ZooKeeperAddr returns the address of the ZooKeeper port, or "" if it is disabled.
func (s *Server) ZooKeeperAddr() string { return listenAddr(s.ports.zookeeper) }

// ZooKeeperSecureAddr returns the address of the TLS-only ZooKeeper port, or "" if it is disabled.
func (s *Server) ZooKeeperSecureAddr() string { return listenAddr(s.ports.zookeeperSecure) }

// EtcdAddr returns the address of the etcd port, or "" if it is disabled.
func (s *Server) EtcdAddr() string { return listenAddr(s.ports.etcd) }

func listenAddr(l net.Listener) string {
	if l == nil {
		return ""
	}
	return l.Addr().String()
}

// ReloadTLS rereads the TLS files of all ports, even if they appear unchanged. If files are invalid
// it returns an error and keeps the previous credentials. Open connections are unaffected.
func (s *Server) ReloadTLS() error {
	var clients error
	if s.ports.tls != nil {
		clients = s.ports.tls.Reload()
	}
	if s.ports.zookeeperTLS != nil {
		clients = errors.Join(clients, s.ports.zookeeperTLS.Reload())
	}
	return errors.Join(clients, s.raft.ReloadTLS())
}

// ZooKeeperCommand returns the JSON response to a read-only command of ZooKeeper's AdminServer, and
// reports whether the command exists. The response lists client connections only if the
// corresponding four-letter word is enabled.
func (s *Server) ZooKeeperCommand(name string) (response map[string]any, known bool) {
	if s.ZooKeeperAddr() == "" && s.ZooKeeperSecureAddr() == "" {
		return map[string]any{"command": name, "error": "the ZooKeeper port is disabled"}, false
	}
	return zookeeper.Command(name, func(word string) zookeeper.Figures {
		f := s.zookeeper.figures(&s.backend, word)
		if !slices.Contains(s.config.ZooKeeperWords, word) && !slices.Contains(s.config.ZooKeeperWords, "*") {
			f.Clients = nil
		}
		return f
	})
}

// ClientCertificates returns the record of TLS handshakes, for the use of packages gateway and
// admin.
func (s *Server) ClientCertificates() *clientcerts.Tracker { return s.certificates }
