package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/coxswain-io/coxswain/client/internal/conn"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/network/addr"
)

// An Attempt records a failure to connect to one address.
type Attempt struct {
	Server string // as in Config.Servers
	Addr   string // resolved address, or Server if unresolved
	Err    error
}

// A DialError lists the failures from the latest round of connection attempts.
type DialError struct {
	Attempts []Attempt
}

// Error formats all attempts on one line.
func (e *DialError) Error() string {
	var b strings.Builder
	b.WriteString("no usable server: ")
	for i, a := range e.Attempts {
		if i > 0 {
			b.WriteString("; ")
		}
		if a.Server == "" {
			b.WriteString(`""`)
		}
		b.WriteString(nodepath.Printable(a.Server))
		if a.Addr != a.Server {
			b.WriteString(" (" + a.Addr + ")")
		}
		b.WriteString(": " + reason(a.Err))
	}
	return b.String()
}

// Unwrap returns each attempt's error.
func (e *DialError) Unwrap() []error {
	all := make([]error, len(e.Attempts))
	for i, a := range e.Attempts {
		all[i] = a.Err
	}
	return all
}

// reason describes a network error without its address, which [DialError] already prints.
func reason(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Err != nil {
		err = op.Err
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return "the name cannot be resolved: " + dns.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out"
	}
	return err.Error()
}

// ErrBadAddress means that a server address in [Config] is malformed.
var ErrBadAddress = errors.New("server address must be host:port")

// isAddressError reports whether err was caused by a malformed server address in [Config].
func isAddressError(err error) bool {
	_, ok := errors.AsType[*addr.Error](err)
	return ok
}

// dialError returns the error for a round of failed connection attempts, or nil if there were none.
func dialError(failures []conn.Attempt) error {
	if len(failures) == 0 {
		return nil
	}
	e := &DialError{make([]Attempt, len(failures))}
	for i, failure := range failures {
		e.Attempts[i] = Attempt(failure)
		if wrong, ok := errors.AsType[*addr.Error](failure.Err); ok {
			e.Attempts[i].Err = fmt.Errorf("%w: %s", ErrBadAddress, wrong.Problem)
		}
	}
	return e
}
