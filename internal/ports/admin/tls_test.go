package admin_test

import (
	"crypto/tls"
	"net/http"
	"testing"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// By TLS probes need no certificate, and everybody else does. No header replaces it.
func TestWhoMayReadByTLS(t *testing.T) {
	authority, others := certificates.NewAuthority(t, "clients"), certificates.NewAuthority(t, "others")
	files := authority.Issue(t, t.TempDir(), "127.0.0.1")
	credentials, err := tlsfiles.Load(tlsfiles.Files(files), "admin port", zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	l, err := admin.ListenTLS("127.0.0.1:0", credentials.ServerConfig(tls.VerifyClientCertIfGiven, nil))
	if err != nil {
		t.Fatal(err)
	}
	l.Started(servertest.Start(t, 1).Server(0), nil)
	defer closed(t, l)
	get := func(config *tls.Config, path string) int {
		t.Helper()
		transport := &http.Transport{TLSClientConfig: config}
		defer transport.CloseIdleConnections()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+l.Addr()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Forwarded-For", "127.0.0.1")
		response, err := (&http.Client{Transport: transport}).Do(r)
		if err != nil {
			return 0
		}
		response.Body.Close()
		return response.StatusCode
	}
	load := func(cert, key string) *tls.Config {
		t.Helper()
		config, err := client.LoadTLS(files.CA, cert, key)
		if err != nil {
			t.Fatal(err)
		}
		return config
	}
	alice, stranger := authority.IssueClient(t, t.TempDir(), "alice"), others.IssueClient(t, t.TempDir(), "alice")
	for path, anonymous := range map[string]int{
		"/livez": 200, "/healthz": 200, "/readyz": 200, "/metrics": 403, "/status": 403, "/": 403, "/livez/../metrics": 403, "//metrics": 403,
	} {
		if got := get(load("", ""), path); got != anonymous {
			t.Errorf("%s without a certificate: %d, want %d", path, got, anonymous)
		}
		if got := get(load(stranger.Cert, stranger.Key), path); got != 0 && got != anonymous { // Go does not even show it
			t.Errorf("%s with a certificate of another authority: %d", path, got)
		}
		if got := get(load(alice.Cert, alice.Key), path); got != 200 {
			t.Errorf("%s with a certificate: %d", path, got)
		}
	}
	if response, err := http.Get("http://" + l.Addr() + "/metrics"); err == nil {
		response.Body.Close()
		if response.StatusCode != http.StatusBadRequest {
			t.Errorf("plain HTTP: %d", response.StatusCode)
		}
	}
	http.DefaultClient.CloseIdleConnections()
}
