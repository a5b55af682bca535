package server

import (
	"fmt"
	"maps"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// portCredentials returns the credentials of the ports that use TLS, by port name.
func (m *monitor) portCredentials() map[string]*tlsfiles.Credentials {
	all := map[string]*tlsfiles.Credentials{"client port": m.ports.tls, "ZooKeeper port": m.ports.zookeeperTLS, "raft port": m.raft.Credentials()}
	maps.DeleteFunc(all, func(_ string, c *tlsfiles.Credentials) bool { return c == nil })
	return all
}

// reloadCertificates reloads changed TLS files, and raises a problem if reading them hangs. Invalid
// files are only logged, because a mismatch is normal while a certificate and its key are replaced
// one after the other.
func (m *monitor) reloadCertificates() {
	for port, credentials := range m.portCredentials() {
		_ = m.problems.Task(uint64(m.me), "reading the TLS files of the "+port).Run(duty.StallLimit, func() error {
			credentials.Refresh()
			return nil
		})
	}
}

const rotateCAAdvice = "renewing the certificate under this CA does not help; follow Rotating a CA in docs/security.md"

func (m *monitor) checkCertificates(now time.Time) {
	var ends, warn time.Time
	of, isCA := "", false
	for port, credentials := range m.portCredentials() {
		if end, from := credentials.Ends(); ends.IsZero() || now.After(from) && (!now.After(warn) || end.Before(ends)) {
			ends, warn, of = end, from, port+" ("+credentials.FirstToExpire()+")"
			isCA = credentials.CAExpiresFirst()
		}
	}
	do := fmt.Sprintf("move its files out of the CA's directory and renew it with coxswain tls init DIR --server %d=HOST, or at your own CA, "+
		"and replace its files; the server reloads them automatically", m.me)
	if isCA {
		do = rotateCAAdvice
	}
	m.problems.Set(now, of != "" && now.After(warn), health.Problem{
		Code: health.CertificateExpires, Server: uint64(m.me), What: expiryText("the certificate for the "+of, ends, now), Do: do,
	}, "the certificate was renewed")
}
