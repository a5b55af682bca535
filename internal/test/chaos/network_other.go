//go:build !linux

package chaos

import (
	"errors"
	"net"
)

// OpenNetwork is not possible here.
func OpenNetwork(int, uint64) (*Network, error) {
	return nil, errors.New("network namespaces are there on Linux only")
}

func (host) listenUDP(string) (net.PacketConn, error) { return nil, errors.ErrUnsupported }

func withResolvConf(string, func() error) error { return errors.ErrUnsupported }
