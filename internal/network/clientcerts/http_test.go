package clientcerts

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

func TestHTTPClosesConnectionsAtExpiry(t *testing.T) {
	for _, protocol := range []string{"http/1.1", "h2"} {
		synctest.Test(t, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(protocol, err)
				}
			}
			const addr = "127.0.0.1:443"
			credentials, err := tlsfiles.Load(certificates.NewAuthority(t, "ca").Issue(t, t.TempDir(), "127.0.0.1"), "", zerolog.Nop())
			must(err)
			config, err := credentials.ClientConfig(addr)
			must(err)
			config.ClientCAs, config.ClientAuth, config.NextProtos = config.RootCAs, tls.RequireAndVerifyClientCert, []string{protocol}
			network := memnet.New(memnet.Config{}).Host("127.0.0.1")
			socket, err := network.Listen("tcp", addr)
			must(err)
			server := &http.Server{ErrorLog: log.New(io.Discard, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.(http.Flusher).Flush()
				<-r.Context().Done()
			})}
			var h HTTP
			var failures atomic.Int32
			tracker := NewTracker(zerolog.Nop(), func() { failures.Add(1) })
			h.Install(server, "HTTP")
			h.Report(tracker)
			go server.Serve(tls.NewListener(socket, config))
			defer server.Close()

			probe, err := network.Dial(t.Context(), "tcp", addr) // is no failed handshake
			must(err)
			must(probe.Close())
			transport := &http.Transport{DialContext: network.Dial, TLSClientConfig: config.Clone(), ForceAttemptHTTP2: protocol == "h2"}
			client := &http.Client{Transport: transport, Timeout: day}
			stream, err := client.Get("https://" + addr)
			must(err)
			defer stream.Body.Close()
			_, err = io.ReadAll(stream.Body)
			if late := time.Since(credentials.NotAfter()); err == nil || late < 0 || late > time.Second {
				t.Errorf("%s: the stream ended %v after the expiry, with %v", protocol, late, err)
			}
			time.Sleep(time.Second) // virtual
			_, err = client.Get("https://" + addr)
			time.Sleep(time.Second)
			if err == nil || failures.Load() != 1 {
				t.Errorf("%s: reconnecting returned %v, and %d failures were counted", protocol, err, failures.Load())
			}
			if now, later := tracker.Expiring(time.Now()), tracker.Expiring(time.Now().Add(day)); len(now) != 1 || len(later) != 0 {
				t.Errorf("%s: reported %v now and %v a day later", protocol, now, later)
			}
		})
	}
}
