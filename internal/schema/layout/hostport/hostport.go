package hostport

import (
	"net"

	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// Valid reports whether address has the form host:port and fits on one line.
func Valid(address string) bool {
	host, port, err := net.SplitHostPort(address)
	return err == nil && host != "" && port != "" && layout.SingleLine(address)
}
