package preflight

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// Certificate checks the credentials of a port. loadErr is the error from loading them.
func Certificate(port string, credentials *tlsfiles.Credentials, loadErr error) Finding {
	if loadErr != nil {
		return New(port, Problem, "the TLS files cannot be used: %v", loadErr)
	}
	if err := credentials.Validate(); err != nil {
		return New(port, Problem, "%v", err)
	}
	end, warn := credentials.Ends()
	name, until := credentials.FirstToExpire(), end.Format(time.DateOnly)
	if time.Now().After(warn) {
		return New(port, Warning, "%s is valid until %s only: replace it; a running server uses the new one at once", name, until)
	}
	return New(port, OK, "%s is valid until %s", name, until)
}
