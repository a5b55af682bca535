package main

import (
	"context"
	"errors"
	"net"
	"path"
)

// dnsSession sends every query to the DNS port, over TCP. It can only read.
type dnsSession struct{ net.Resolver }

func dialDNS(_ context.Context, cfg *config) (session, error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", cfg.Servers[0])
	}
	return &dnsSession{net.Resolver{PreferGo: true, Dial: dial}}, nil
}

// read resolves the service that has the node's name.
func (s *dnsSession) read(ctx context.Context, node string) error {
	_, _, err := s.LookupSRV(ctx, "", "", path.Base(node)+".service.coxswain.")
	return err
}

func (s *dnsSession) write(context.Context, string) error { return errors.ErrUnsupported }

func (s *dnsSession) watch(context.Context, string, func(event)) (func(), error) {
	return nil, errors.ErrUnsupported
}

func (s *dnsSession) lock(context.Context, string) (func(context.Context) error, error) {
	return nil, errors.ErrUnsupported
}

func (s *dnsSession) close(context.Context) error { return nil }
