package takeover

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

const (
	probeTimeout     = 5 * time.Second // a JVM's first TLS handshake can take seconds
	redialEvery      = 25 * time.Millisecond
	wordResponseMax  = 1 << 20 // mntr prints about 30 KB
	notServingPrefix = "This ZooKeeper instance is not currently serving"
)

// prober connects to the ZooKeeper member on this machine.
type prober struct {
	addr string
	tls  *tls.Config // nil if there is a plaintext port
}

// newProber returns a prober for local. If the member has only a TLS port, the prober connects with
// ZooKeeper's own key store.
func newProber(local *zoocfg.Server, keys tlsfiles.Files) (*prober, error) {
	p := &prober{addr: cmp.Or(local.Addr, local.SecureAddr)}
	if local.Addr != "" {
		return p, nil
	}
	keys.Key = cmp.Or(keys.Key, keys.Cert)
	credentials, err := tlsfiles.LoadZooKeeper(keys, zerolog.Nop())
	if err != nil {
		return nil, err
	}
	if p.tls, err = credentials.ClientConfig(p.addr); err != nil {
		return nil, err
	}
	// The listen address is not a name in the certificate, so the usual verification would fail.
	// Instead, require the server to present the certificate from ZooKeeper's own key store.
	p.tls.MinVersion, p.tls.InsecureSkipVerify = tls.VersionTLS12, true
	p.tls.VerifyConnection = func(s tls.ConnectionState) error {
		if !bytes.Equal(s.PeerCertificates[0].Raw, p.tls.Certificates[0].Certificate[0]) {
			return errors.New("ZooKeeper presents a certificate other than the one in the key store")
		}
		return nil
	}
	return p, nil
}

// dial connects to the member, redialing every redialEvery instead of waiting a second for TCP to
// retransmit. During the switch, reconnecting clients overflow ZooKeeper's listen backlog. ctx must
// have a deadline.
func (p *prober) dial(ctx context.Context) (net.Conn, error) {
	addr, err := net.ResolveTCPAddr("tcp", p.addr)
	if err != nil {
		return nil, err
	}
	for {
		socket, err := (&net.Dialer{Timeout: redialEvery}).DialContext(ctx, "tcp", addr.String())
		if err == nil && p.tls != nil {
			return tls.Client(socket, p.tls), nil
		}
		if !os.IsTimeout(err) || ctx.Err() != nil {
			return socket, err
		}
	}
}

// word sends one of ZooKeeper's four-letter commands, such as srvr, and returns the response.
func (p *prober) word(ctx context.Context, word string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	socket, err := p.dial(ctx)
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { socket.Close() })
	if _, err := io.WriteString(socket, word); err != nil {
		return "", err
	}
	response, err := io.ReadAll(io.LimitReader(socket, wordResponseMax))
	return string(response), err
}

// mark opens and closes a session.
func (p *prober) mark(ctx context.Context) (zkimport.Marker, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	socket, err := p.dial(ctx)
	if err != nil {
		return zkimport.Marker{}, err
	}
	context.AfterFunc(ctx, func() { socket.Close() })
	return zkimport.Mark(socket)
}

// connectStringAdvice returns a warning about the clients connected to the member, given its
// response to srvr.
func connectStringAdvice(srvr string) string {
	connections, _ := strconv.Atoi(field(srvr, "Connections:")) // this count includes the probe's own connection
	return fmt.Sprintf("clients connected to this member: %d; any whose connect string lists no other member loses its session if this one stops before the switch",
		max(connections-1, 0))
}

// conditionOf derives a member's condition from its response to srvr, or from the error.
func conditionOf(response string, err error) migration.Condition {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), strings.HasPrefix(response, notServingPrefix):
		return migration.Idle
	case field(response, "Mode:") != "":
		return migration.Active
	}
	return migration.Unknown
}

// field returns the rest of the line that starts with name.
func field(response, name string) string {
	for line := range strings.Lines(response) {
		if value, found := strings.CutPrefix(line, name); found {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
