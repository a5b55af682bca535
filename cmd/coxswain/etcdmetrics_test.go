package main

import (
	"crypto/x509"
	"net"
	"testing"
)

func TestMetricsRuleFollowsAdminPort(t *testing.T) {
	for _, c := range []struct {
		admin, local, remote      string
		required, certified, want bool
	}{
		{admin: "127.0.0.1", local: "127.0.0.1", remote: "127.0.0.1", want: true},
		{admin: "127.0.0.1", local: "10.0.0.1", remote: "10.0.0.2"},
		{admin: "10.0.0.1", local: "10.0.0.1", remote: "10.0.0.2", want: true},
		{admin: "10.0.0.1", local: "192.0.2.1", remote: "192.0.2.2"},
		{admin: "::", local: "192.0.2.1", remote: "192.0.2.2", want: true},
		{admin: "::", local: "127.0.0.1", remote: "127.0.0.1", required: true},
		{admin: "::", local: "10.0.0.1", remote: "10.0.0.2", required: true, certified: true, want: true},
	} {
		var certificate *x509.Certificate
		if c.certified {
			certificate = new(x509.Certificate)
		}
		rule := metricsRule{net.ParseIP(c.admin), c.required}
		err := rule.permit(&net.TCPAddr{IP: net.ParseIP(c.local)}, &net.TCPAddr{IP: net.ParseIP(c.remote)}, certificate)
		if (err == nil) != c.want {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
