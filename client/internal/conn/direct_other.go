//go:build !unix

package conn

import "net"

// direct is a placeholder on systems without non-blocking socket writes. newDirect returns nil, so
// only Transmit writes.
type direct struct{}

func newDirect(net.Conn) *direct { return nil }

func (*direct) write([]byte) int { return 0 }
