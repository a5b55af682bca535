package clientport

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

// Inside is the server's end of an in-process connection.
type Inside struct {
	net.Conn
	from        net.Addr
	certificate *x509.Certificate
}

// Connect returns both ends of an in-process connection, made on behalf of a remote client. The
// server's end reports from and certificate, which may be nil, as that client's address and
// certificate.
func Connect(from net.Addr, certificate *x509.Certificate) (client net.Conn, server *Inside, err error) {
	syscall.ForkLock.RLock()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, fmt.Errorf("connection within the server: %w", err)
	}
	client, err = connOf(pair[0])
	if err != nil {
		_ = syscall.Close(pair[1])
		return nil, nil, err
	}
	socket, err := connOf(pair[1])
	if err != nil {
		_ = client.Close()
		return nil, nil, err
	}
	return client, NewInside(socket, from, certificate), nil
}

// NewInside wraps the server's end of an existing connection. from and certificate are as in
// [Connect].
func NewInside(socket net.Conn, from net.Addr, certificate *x509.Certificate) *Inside {
	return &Inside{socket, from, certificate}
}

// connOf wraps a socket descriptor in a net.Conn, and takes ownership of the descriptor.
func connOf(socket int) (net.Conn, error) {
	file := os.NewFile(uintptr(socket), "connection within the server")
	defer file.Close() // FileConn duplicates the descriptor
	return net.FileConn(file)
}

// RemoteAddr returns the address of the client.
func (c *Inside) RemoteAddr() net.Addr { return c.from }

// Certificate returns the client's certificate, or nil if it presented none.
func (c *Inside) Certificate() *x509.Certificate { return c.certificate }

// SyscallConn implements [syscall.Conn].
func (c *Inside) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
