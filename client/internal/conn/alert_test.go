package conn

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A TLS 1.2 server, such as a proxy, has no alert for a missing client certificate.
func TestExplainTLSNamesWhatATLS12ServerRefuses(t *testing.T) {
	proxy := httptest.NewUnstartedServer(http.NotFoundHandler())
	proxy.TLS = &tls.Config{MaxVersion: tls.VersionTLS12, ClientAuth: tls.RequireAnyClientCert}
	proxy.StartTLS()
	defer proxy.Close()
	for version, want := range map[uint16]string{tls.VersionTLS13: "TLS 1.3", tls.VersionTLS12: "client certificate"} {
		_, err := tls.Dial("tcp", proxy.Listener.Addr().String(), &tls.Config{MinVersion: version, InsecureSkipVerify: true})
		if explained, ok := errors.AsType[*TLSError](explainTLS(err)); !ok || !strings.Contains(explained.Error(), want) {
			t.Errorf("with at least %s: got %v", tls.VersionName(version), explainTLS(err))
		}
	}
}
