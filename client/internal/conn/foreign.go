package conn

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"
)

// Errors for servers of other protocols.
var (
	errHTTP = errors.New("speaks HTTP: is it the HTTP or admin port? cox and Go clients connect to --client-addr")
	errTLS  = errors.New("expects TLS; set the CA with --ca (Go: Config.TLS)")
)

// welcomeHead is the number of bytes of the handshake response that are needed to identify its
// protocol. Every response from a coxswain server is longer.
const welcomeHead = 5

// explainForeign guesses from the first response bytes and the read error what other service is
// listening, and returns an error naming it. It returns nil if the peer may be a coxswain server.
func explainForeign(nc net.Conn, head string, err error) error {
	if head == "" && errors.Is(err, os.ErrDeadlineExceeded) {
		// An HTTP server would be silent because it is still waiting for the end of the request
		// line, so send that and see whether it responds.
		head = provoke(nc)
	}
	switch {
	case strings.HasPrefix(head, "HTTP"):
		return errHTTP
	case strings.HasPrefix(head, "\x15\x03"): // a TLS alert record
		return errTLS
	case head == "" && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		return fmt.Errorf("%w: is it the raft port, the ZooKeeper port, or another service? Clients connect to --client-addr", err)
	}
	return nil
}

// provoke sends a blank line, which makes an HTTP server respond, and returns the first bytes of
// the response. The connection is unusable afterward.
func provoke(nc net.Conn) string {
	if err := nc.SetDeadline(time.Now().Add(provokeTimeout)); err != nil {
		return ""
	}
	if _, err := io.WriteString(nc, "\r\n\r\n"); err != nil {
		return ""
	}
	head := make([]byte, welcomeHead)
	n, _ := io.ReadFull(nc, head)
	return string(head[:n])
}
