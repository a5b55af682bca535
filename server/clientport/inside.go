package clientport

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

// Inside is the server's end of a connection from within this process.
type Inside struct {
	net.Conn
	from        net.Addr
	certificate *x509.Certificate
}

// Connect returns the two ends of a connection within this process. At the server's end it has the address and the certificate of the
// client for which it was made, which may be nil.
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

// NewInside is like [Connect] for the server's end of an existing connection.
func NewInside(socket net.Conn, from net.Addr, certificate *x509.Certificate) *Inside {
	return &Inside{socket, from, certificate}
}

// connOf returns the connection of a socket, which belongs to it from then on.
func connOf(socket int) (net.Conn, error) {
	file := os.NewFile(uintptr(socket), "connection within the server")
	defer file.Close() // FileConn has its own copy
	return net.FileConn(file)
}

// RemoteAddr returns the address of the client.
func (c *Inside) RemoteAddr() net.Addr { return c.from }

// Certificate returns the certificate of the client; nil if it has shown none.
func (c *Inside) Certificate() *x509.Certificate { return c.certificate }

// SyscallConn implements [syscall.Conn].
func (c *Inside) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
