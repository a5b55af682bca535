package nameserver

import (
	"io"
	"sync/atomic"

	"github.com/miekg/dns"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/metric"
)

// counts holds the number of responses, indexed by response code.
type counts [16]atomic.Uint64

// countedWriter counts responses, including those that package dns itself sends for malformed
// packets.
type countedWriter struct {
	dns.Writer
	counts *counts
}

func (c *counts) decorate(w dns.Writer) dns.Writer { return countedWriter{w, c} }

func (w countedWriter) Write(p []byte) (int, error) {
	w.counts[p[3]&0xf].Add(1) // the low 4 bits of header byte 3 are the response code
	return w.Writer.Write(p)
}

// WriteMetrics writes samples in Prometheus's text format. Package internal/service/measure
// describes them.
func (s *Server) WriteMetrics(w io.Writer) {
	for code := range s.counts {
		if n := s.counts[code].Load(); n > 0 || code == dns.RcodeSuccess {
			metric.DNSAnswers.With("code", dns.RcodeToString[code]).WriteUint(w, n)
		}
	}
	current := 0
	if c := s.client.Load(); c != nil && s.catalog.loaded() {
		if state, _ := c.State(); state == client.Connected {
			current = 1
		}
	}
	metric.DNSCurrent.Write(w, float64(current))
}
