package conn

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

// Handshake sends hello on a new connection and returns the server's response, even if that is a
// rejection. patience is the timeout.
func Handshake(nc net.Conn, hello *wire.Hello, patience time.Duration) (*Conn, *wire.Welcome, error) {
	if err := nc.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, nil, err
	}
	if err := shakeHands(nc, patience); err != nil {
		return nil, nil, err
	}
	_, byTLS := nc.(secured)
	sent := time.Now()
	// With TLS, keep reading after a failed write, because the server's alert explains why it
	// closed the connection.
	if _, err := nc.Write(wire.AppendHello(nil, hello)); err != nil && !byTLS {
		return nil, nil, fmt.Errorf("sending the hello: %w", err)
	}
	head := make([]byte, welcomeHead)
	n, err := io.ReadFull(nc, head)
	limit := wire.HelloFrameMax
	if hello.Health {
		limit = wire.ReplyFrameMax
	}
	input := &progressReader{Reader: nc}
	frames := wire.NewFrameReader(io.MultiReader(bytes.NewReader(head[:n]), input), limit)
	var body []byte
	if err == nil {
		body, err = frames.Next()
	}
	if refused, ok := errors.AsType[*TLSError](explainTLS(err)); ok {
		return nil, nil, refused // TLS 1.3 reports a rejected client certificate on the first read
	}
	if err != nil {
		err = fmt.Errorf("waiting for the welcome: %w", err)
		// Suspect a wrong port only if there is no session yet. A client with a session has already
		// reached a coxswain server.
		if hello.SessionID == 0 {
			err = cmp.Or(explainForeign(nc, string(head[:n]), err), err)
		}
		return nil, nil, err
	}
	welcome, err := wire.DecodeWelcome(body)
	if err != nil {
		return nil, nil, fmt.Errorf("not a coxswain server: %w", err)
	}
	// Clear the deadline only if the server accepted the hello. After a rejection it closes the
	// connection, so SetDeadline might fail.
	if welcome.Code == wire.CodeOK {
		if err := nc.SetDeadline(time.Time{}); err != nil {
			return nil, nil, err
		}
	}
	frames.SetLimit(wire.ReplyFrameMax)
	c := newConn(nc, frames)
	c.cluster, c.rtt = welcome.Cluster, time.Since(sent)
	input.progress = &c.partial
	return c, &welcome, nil
}
