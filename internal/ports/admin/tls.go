package admin

import (
	"bytes"
	"crypto/tls"
	"io"
	"log"
	"math"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// openPaths are the paths that need no client certificate, because health probes do not send one.
var openPaths = []string{"/livez", "/healthz", "/readyz"}

// ListenTLS is like [Listen], but serves HTTPS. If config verifies client certificates, all paths
// require one, except for the health probes and the console.
func ListenTLS(addr string, config *tls.Config) (*Listener, error) {
	return listenTLS(addr, config, false)
}

// ListenMixed is like [Listen], but also serves HTTPS, for a migration to TLS. No path needs a certificate.
func ListenMixed(addr string, config *tls.Config) (*Listener, error) {
	return listenTLS(addr, config, true)
}

func listenTLS(addr string, config *tls.Config, plaintext bool) (*Listener, error) {
	listener, err := listenTCP(addr)
	if err != nil {
		return nil, err
	}
	l := newListener(listener.Addr())
	l.http.ErrorLog = log.New(withoutHandshakes{os.Stderr}, "", log.LstdFlags)
	if plaintext {
		// Do not limit the number of connections that have sent nothing yet; as on a plaintext
		// port, they just time out. With a limit, idle connections could use up the slots and delay
		// health probes.
		l.run(tlsfiles.NewMixedListener(listener, config, math.MaxInt32))
		return l, nil
	}
	if config.ClientAuth >= tls.VerifyClientCertIfGiven {
		l.http.Handler = certified(l.http.Handler)
	}
	l.run(tls.NewListener(listener, config))
	return l, nil
}

// certified rejects requests without a verified client certificate, except for health probes and
// the console.
func certified(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.VerifiedChains) == 0 && !slices.Contains(openPaths, r.URL.Path) && !ofConsole(r) {
			http.Error(w, "this path needs a client certificate signed by the server's --tls-client-ca", http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// ofConsole reports whether r is for the console, which accepts a login instead of a certificate.
func ofConsole(r *http.Request) bool {
	return asksForPage(r) || slices.ContainsFunc(ConsolePaths, func(below string) bool { return strings.HasPrefix(r.URL.Path, below) })
}

// withoutHandshakes drops log lines about failed TLS handshakes, with which any client could flood
// the log.
type withoutHandshakes struct{ io.Writer }

func (w withoutHandshakes) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("TLS handshake error")) {
		return len(p), nil
	}
	return w.Writer.Write(p)
}
