package clientport_test

import (
	"context"
	"crypto/tls"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/server"
)

// BenchmarkGet64 reads with 64 clients at a time, one request each. Server and clients share the processors.
func BenchmarkGet64(b *testing.B) {
	for _, port := range []struct {
		name   string
		secure bool
		change []func(*server.Config)
	}{{"plaintext", false, []func(*server.Config){withoutTLS}}, {"plaintext beside TLS", false, []func(*server.Config){plaintext}}, {"TLS", true, nil}} {
		b.Run(port.name, func(b *testing.B) {
			s := start(b, port.change...)
			var config *tls.Config
			if port.secure {
				config = s.user(b, "alice")
			}
			clients := make([]*client.Client, 64)
			for i := range clients {
				c, err := client.Dial(b.Context(), client.Config{Servers: []string{s.ClientAddr()}, TLS: config})
				if err != nil {
					b.Fatal(err)
				}
				defer c.Close(context.WithoutCancel(b.Context()))
				clients[i] = c
			}
			b.ResetTimer()
			var running sync.WaitGroup
			for i, c := range clients {
				running.Go(func() {
					for n := i; n < b.N; n += len(clients) {
						if _, err := c.Get(b.Context(), "/"); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			running.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "ops/s")
		})
	}
}

// BenchmarkConnect opens and closes sessions, one after the other.
func BenchmarkConnect(b *testing.B) {
	for name, change := range map[string]func(*server.Config){"plaintext": withoutTLS, "TLS": func(*server.Config) {}} {
		b.Run(name, func(b *testing.B) {
			s := start(b, change)
			var config *tls.Config
			if name == "TLS" {
				config = s.user(b, "alice")
			}
			for b.Loop() {
				if err := connect(b, s.ClientAddr(), config); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
