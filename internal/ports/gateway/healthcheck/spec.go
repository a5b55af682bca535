package healthcheck

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// Spec is a check as a user writes it. One of HTTP, TCP and TTL is set.
type Spec struct {
	HTTP     string `json:"http,omitempty"`     // URL that must return a 2xx status
	TCP      string `json:"tcp,omitempty"`      // HOST:PORT that must accept a connection
	TTL      string `json:"ttl,omitempty"`      // maximum time between the service's own reports
	Interval string `json:"interval,omitempty"` // time between probes; default 10s
	Timeout  string `json:"timeout,omitempty"`  // probe timeout; default 2s
}

// A Plan is a validated check.
type Plan struct {
	Every   time.Duration // time between probes, or the TTL of a report
	Reports bool          // the service reports its own health and is not probed

	url     string // set for an HTTP check
	address string // set for a TCP check
	timeout time.Duration
}

// Limits and defaults for a [Spec].
const (
	everyMin, everyMax, everyDefault       = time.Second, time.Hour, 10 * time.Second
	timeoutMin, timeoutMax, timeoutDefault = 10 * time.Millisecond, 10 * time.Second, 2 * time.Second

	targetBytesMax = 1 << 10
)

// Plan validates s and returns the resulting plan.
func (s *Spec) Plan() (p Plan, err error) {
	kinds := 0
	for _, text := range []string{s.HTTP, s.TCP, s.TTL} {
		if text != "" {
			kinds++
		}
		if len(text) > targetBytesMax {
			return p, fmt.Errorf("check: an address has at most %d bytes", targetBytesMax)
		}
	}
	if kinds != 1 {
		return p, errors.New("check: want one of http, tcp and ttl")
	}
	if s.TTL != "" {
		if s.Interval != "" || s.Timeout != "" {
			return p, errors.New("check: interval and timeout are for http and tcp")
		}
		p.Reports = true
		p.Every, err = duration("ttl", s.TTL, everyMin, everyMax)
		return p, err
	}
	if p.Every, err = duration("interval", cmp.Or(s.Interval, everyDefault.String()), everyMin, everyMax); err != nil {
		return p, err
	}
	if p.timeout, err = duration("timeout", cmp.Or(s.Timeout, timeoutDefault.String()), timeoutMin, timeoutMax); err != nil {
		return p, err
	}
	if s.TCP != "" {
		p.address = s.TCP
		if host, port, err := net.SplitHostPort(s.TCP); err != nil || host == "" || port == "" {
			return p, fmt.Errorf("check: tcp: want HOST:PORT, not %q", s.TCP)
		}
		return p, nil
	}
	u, err := url.Parse(s.HTTP)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return p, fmt.Errorf("check: http: want a URL such as http://10.0.0.7:80/health, not %q", s.HTTP)
	}
	if u.User != nil {
		return p, errors.New("check: http: the URL is visible to other clients and must contain no password")
	}
	p.url = s.HTTP
	return p, nil
}

func duration(name, text string, least, most time.Duration) (time.Duration, error) {
	d, err := usertext.Duration(text)
	if err != nil {
		return 0, fmt.Errorf("check: %s: %w", name, err)
	}
	if d < least || d > most {
		return 0, fmt.Errorf("check: %s: want a duration from %v to %v, not %v", name, least, most, d)
	}
	return d, nil
}
