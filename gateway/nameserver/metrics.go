package nameserver

import (
	"io"
	"sync/atomic"

	"github.com/miekg/dns"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/metric"
)

// counts has the number of answers by response code.
type counts [16]atomic.Uint64

// countedWriter counts the answers that it writes, also those of the library to packets that are no queries.
type countedWriter struct {
	dns.Writer
	counts *counts
}

func (c *counts) decorate(w dns.Writer) dns.Writer { return countedWriter{w, c} }

func (w countedWriter) Write(p []byte) (int, error) {
	w.counts[p[3]&0xf].Add(1) // p has a header
	return w.Writer.Write(p)
}

// WriteMetrics writes samples in Prometheus's text format. Package server/measure describes them.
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
