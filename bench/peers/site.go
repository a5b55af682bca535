package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"

	"github.com/coxswain-io/coxswain/internal/test/chaos"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// site is where servers run. The zero value is loopback and the real disk.
type site struct {
	network  *chaos.Network // one namespace for server i of all systems
	port     uint16         // the last one assigned in the namespaces
	security *security      // nil: plaintext, without logins
}

// openSite returns a site for n servers on which profiles can be imposed.
func openSite(n int) (*site, error) {
	network, err := chaos.OpenNetwork(n, 0)
	if err != nil {
		return nil, fmt.Errorf("the network, zone and region rows need root: %w", err)
	}
	s := &site{network: network, port: 7000}
	if err := s.impose(profile{}); err != nil {
		return nil, errors.Join(err, network.Close())
	}
	return s, nil
}

// impose sets the delays of the disks and between servers. Clients stay close to all servers.
func (s *site) impose(p profile) error {
	if s.network == nil {
		return nil
	}
	for a := range s.network.Servers() {
		for b := range a {
			s.network.Between(a, b, chaos.Link{Delay: p.rtt / 2})
		}
	}
	return chaos.DelaySyncs(p.fsync)
}

// useCommonTCP gives the connections between servers Ethernet's MTU and Linux's default congestion
// control. Both determine what packet loss costs: with the network's own MTU of 9,000 bytes, or on a
// machine that uses BBR, a large write is several times faster. It must precede the servers' start.
func (s *site) useCommonTCP(ctx context.Context) error {
	for from := range s.network.Servers() {
		for to := range s.network.Servers() {
			if from == to {
				continue
			}
			peer := s.network.Addr(to).String()
			argv := s.command(from, "ip", "route", "add", peer, "via", peer, "mtu", "1500", "congctl", "cubic")
			if output, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
				return fmt.Errorf("adding a route with iproute2: %w: %s", err, output)
			}
		}
	}
	return nil
}

// addrs returns each free addresses for each of n servers. Address i belongs to server i%n.
func (s *site) addrs(n, each int) (addrs []string, err error) {
	if s.network == nil {
		return ports.Free(n * each)
	}
	for i := range n * each {
		s.port++
		addrs = append(addrs, netip.AddrPortFrom(s.network.Addr(i%n), s.port).String())
	}
	return addrs, nil
}

// command returns the command line that runs argv on server i's host.
func (s *site) command(i int, argv ...string) []string {
	if s.network == nil {
		return argv
	}
	return append(s.network.Prefix(i), argv...)
}

// newDir creates the directory of a cluster. It is in memory if the fsync time is injected.
// Otherwise it is below the working directory, because the temporary directory may be in memory.
func (s *site) newDir() (dir string, err error) {
	if dir = "/dev/shm"; s.network == nil {
		if dir, err = os.Getwd(); err != nil {
			return "", err
		}
	}
	return os.MkdirTemp(dir, ".coxbench-")
}
