package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/miekg/dns"
)

// dnsSession queries the DNS port over TCP. It can only read.
type dnsSession struct {
	client dns.Client
	conn   *dns.Conn
}

func dialDNS(ctx context.Context, cfg *config) (_ session, err error) {
	s := &dnsSession{client: dns.Client{Net: "tcp", Timeout: time.Duration(cfg.TimeoutMS) * time.Millisecond}}
	s.conn, err = s.client.DialContext(ctx, cfg.Servers[0])
	return s, err
}

// read resolves the service that has the node's name.
func (s *dnsSession) read(ctx context.Context, node string) error {
	query := new(dns.Msg).SetQuestion(path.Base(node)+".service.coxswain.", dns.TypeA)
	response, _, err := s.client.ExchangeWithConnContext(ctx, query, s.conn)
	if err == nil && len(response.Answer) == 0 {
		return fmt.Errorf("no records: %s", dns.RcodeToString[response.Rcode])
	}
	return err
}

func (s *dnsSession) write(context.Context, string) error { return errors.ErrUnsupported }

func (s *dnsSession) watch(context.Context, string, func(event)) (func(), error) {
	return nil, errors.ErrUnsupported
}

func (s *dnsSession) lock(context.Context, string) (func(context.Context) error, error) {
	return nil, errors.ErrUnsupported
}

func (s *dnsSession) close(context.Context) error { return s.conn.Close() }
