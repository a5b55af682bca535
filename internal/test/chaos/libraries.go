package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/contract"
)

// libraryTTL is the default session TTL of the Python and TypeScript clients.
const libraryTTL = 10 * time.Second

// isLibrary reports whether p is the Python or the TypeScript client.
func isLibrary(p contract.Protocol) bool { return p.Name == "python" || p.Name == "typescript" }

// addLibraries adds the Python and TypeScript clients to the mixed workload. If the run has name
// servers, these clients address the servers by name.
func (r *run) addLibraries(n *names) error {
	if n == nil {
		return contract.AddLibraries()
	}
	if slices.ContainsFunc(contract.Protocols, isLibrary) {
		return errors.New("an earlier test started the Python and TypeScript clients with another resolv.conf; run this test alone")
	}
	if err := n.listen(n.network.Clients()); err != nil {
		return fmt.Errorf("name servers: %w", err)
	}
	// Installing needs the machine's own resolv.conf. AddLibraries reports the cached error.
	_, _ = clients.Install()
	if err := withResolvConf(n.resolvConf, contract.AddLibraries); err != nil {
		return err
	}
	for i, p := range contract.Protocols {
		if !isLibrary(p) {
			continue
		}
		contract.Protocols[i].Dial = func(ctx context.Context, d *contract.Deployment, o contract.Options) (contract.Client, error) {
			o.Endpoints = n.byName(o.Endpoints)
			return p.Dial(ctx, d, o)
		}
	}
	return nil
}

// byName returns a copy of endpoints whose HTTP addresses contain host names.
func (n *names) byName(endpoints []contract.Endpoint) []contract.Endpoint {
	endpoints = slices.Clone(endpoints)
	for i, e := range endpoints {
		addr := netip.MustParseAddrPort(e.HTTP)
		for host := range n.network.hosts {
			if n.network.Addr(host) == addr.Addr() {
				endpoints[i].HTTP = net.JoinHostPort(serverName(host), fmt.Sprint(addr.Port()))
			}
		}
	}
	return endpoints
}

// startLibraryHolders starts as many Python and TypeScript holders as there are servers, because
// these clients choose their server at random. Their writes are guarded, so a lost lock fails one.
func (s *site) startLibraryHolders(ctx context.Context) (*holders, error) {
	h := newHolders()
	if s.deployment == nil {
		return h, nil
	}
	starting, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	options := contract.Options{
		Endpoints: s.deployment.Endpoints, Token: s.deployment.Tokens[contract.Administrator], TTL: libraryTTL,
	}
	for _, p := range contract.Protocols {
		if !isLibrary(p) {
			continue
		}
		for i := range s.cluster.Len() {
			c, err := p.Dial(starting, s.deployment, options)
			if err != nil {
				return h, err
			}
			hold, err := c.Lock(starting, fmt.Sprintf("%s/holder-%s-%d", contract.LockRoot, p.Name, i), startWait)
			if err != nil {
				return h, errors.Join(err, c.Close(starting))
			}
			request := func(ctx context.Context, write bool) (err error) {
				if write {
					_, err = c.Set(ctx, probe, "", contract.Guard{Hold: &hold})
				} else {
					_, err = c.Get(ctx, probe)
				}
				if err != nil {
					return fmt.Errorf("%s: %w", p.Name, err)
				}
				if s.names.silent.Load() > 0 {
					s.names.count(p.Name + " requests")
				}
				return nil
			}
			h.start(ctx, request, func() error { return errors.Join(request(ctx, true), c.Close(ctx)) })
		}
	}
	return h, nil
}
