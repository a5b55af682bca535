package main

import (
	"crypto/x509"
	"errors"
	"net"
)

// metricsRule applies the admin port's access rules to /metrics on the etcd port.
type metricsRule struct {
	adminIP     net.IP // the IP address that the admin port listens on
	certificate bool   // the admin port requires a client certificate
}

func (o *options) metricsRule(adminAddr string) metricsRule {
	host, _, _ := net.SplitHostPort(adminAddr)
	return metricsRule{net.ParseIP(host), o.adminUsesTLS() && o.ClientTLS.CA != ""}
}

// permit returns nil if the client could also read the metrics from the admin port, and otherwise
// an error that says why not.
func (m metricsRule) permit(local, remote net.Addr, certificate *x509.Certificate) error {
	reachable := m.adminIP.IsUnspecified() || ipOf(remote).IsLoopback() || !m.adminIP.IsLoopback() && m.adminIP.Equal(ipOf(local))
	switch {
	case !reachable:
		return errors.New("metrics are served only to clients that can reach --admin-addr")
	case m.certificate && certificate == nil:
		return errors.New("this path needs a client certificate signed by the server's --tls-client-ca")
	}
	return nil
}

func ipOf(addr net.Addr) net.IP {
	host, _, _ := net.SplitHostPort(addr.String())
	return net.ParseIP(host)
}
