//go:build !unix

package paste

import (
	"errors"
	"os"
)

// A Relay is not supported on this platform, where the line editor reads console events instead of
// bytes.
type Relay struct{ Input *os.File }

// NewRelay returns [errors.ErrUnsupported].
func NewRelay() (*Relay, error) { return nil, errors.ErrUnsupported }

// Start does nothing.
func (*Relay) Start() (stop func()) { return func() {} }

// Restore does nothing.
func (*Relay) Restore() {}
