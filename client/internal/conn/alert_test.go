package conn

import (
	"errors"
	"net"
	"strings"
	"testing"
)

// A TLS 1.2 server, such as a proxy, has no alert for a missing client certificate.
func TestHandshakeFailureIsATLSError(t *testing.T) {
	err := explainTLS(&net.OpError{Op: "remote error", Err: alertHandshakeFailure})
	if _, ok := errors.AsType[*TLSError](err); !ok || !strings.Contains(err.Error(), "client certificate") {
		t.Errorf("got %v", err)
	}
}
