//go:build !linux && !darwin

package budget

import (
	"errors"
	"net"
)

func limitUnsent(*net.TCPConn, int) error { return errors.ErrUnsupported }
