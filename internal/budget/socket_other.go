//go:build !linux && !darwin

package budget

import "net"

// LimitSockets has no effect on this system.
func LimitSockets(net.Listener) {}
