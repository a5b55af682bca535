package server

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// openToAll returns a warning if other machines can use the cluster without a login or a client
// certificate, and "" otherwise.
func (s *Server) openToAll(st *store) string {
	addrs := strings.Join(s.unprotectedAddrs(), " or ")
	if addrs == "" || st.Access().Required() {
		return ""
	}
	return fmt.Sprintf("anyone who can reach %v can use the cluster without a login; to prevent this, run cox access required", addrs)
}

// unprotectedAddrs returns the non-loopback addresses that accept clients without a certificate.
func (s *Server) unprotectedAddrs() (addrs []string) {
	certified := s.config.ClientTLS.CA != "" && !s.config.ClientCertOptional
	if !certified || s.config.ClientPlaintext {
		addrs = append(addrs, s.ClientAddr(), s.EtcdAddr())
	}
	if !s.config.zooKeeperAuthenticates(s.config.zooKeeperPlaintext()) {
		addrs = append(addrs, s.ZooKeeperAddr())
	}
	if !s.config.zooKeeperAuthenticates(false) {
		addrs = append(addrs, s.ZooKeeperSecureAddr())
	}
	if !certified || s.config.ClientPlaintext {
		addrs = append(addrs, s.config.HTTPAddr)
	}
	return slices.DeleteFunc(addrs, func(addr string) bool {
		parsed, err := netip.ParseAddrPort(addr)
		return err != nil || parsed.Addr().IsLoopback()
	})
}
