//go:build !linux && !darwin

package budget

import (
	"errors"
	"net"
)

func limitUnsent(*net.TCPConn) error { return errors.ErrUnsupported }
