package server

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/server/state"
)

// logLoginRequired warns about the clients that are locked out when the cluster starts requiring
// logins. The caller holds the state lock.
func (r *replica) logLoginRequired() {
	if r.config.SuperUserFile == "" {
		r.log.Info().Msg("the cluster requires a login, and this server has no --super-user-file: the super user cannot log in here")
	}
	if n := len(slices.DeleteFunc(r.conns.allBound(), func(c *conn) bool { return !c.lacksLogin() })); n > 0 {
		r.log.Warn().Int("clients", n).Msg("a login is required from now on: requests from connected anonymous clients are rejected")
	}
}

// openToAll returns a warning if other machines can use the cluster without a login or a client
// certificate, and "" otherwise.
func (s *Server) openToAll(st *store) string {
	addrs := strings.Join(s.unprotectedAddrs(), " or ")
	switch {
	case addrs == "", st.Access().Required():
		return ""
	case st.Level() < state.LevelAccess:
		return fmt.Sprintf("anyone who can reach %v can use the cluster without a login; to prevent this, run coxswain members level %d, then cox access required", addrs, state.LevelAccess)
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
