package etcd

import (
	"bytes"
	"crypto/x509"
	"io"
	"net"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Metrics configures /metrics.
type Metrics struct {
	// Permit returns the reason why a client may not read the metrics, or nil. certificate is the
	// client's verified one, or nil.
	Permit func(local, remote net.Addr, certificate *x509.Certificate) error
	// Write writes the metrics in Prometheus's text format.
	Write func(io.Writer)
}

// ServeMetrics enables /metrics.
func (p *Port) ServeMetrics(m Metrics) { p.metrics.Store(&m) }

func (p *Port) serveMetrics(s *jsonStream, r *http.Request) error {
	m, c := p.metrics.Load(), connOf(s.ctx)
	if m == nil {
		return status.Error(codes.NotFound, "coxswain: metrics are disabled, because there is no admin port")
	}
	if err := m.Permit(c.Conn.LocalAddr(), c.RemoteAddr(), c.Certificate()); err != nil {
		return status.Error(codes.PermissionDenied, "coxswain: "+err.Error())
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return status.Error(codes.Unimplemented, "Method Not Allowed")
	}
	var text bytes.Buffer
	m.Write(&text)
	s.w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	return s.write(text.Bytes())
}
