package server

import (
	"crypto/x509"
	"net"

	"github.com/coxswain-io/coxswain/internal/ports/native/clientport"
	"github.com/coxswain-io/coxswain/wire"
)

// endpoint is a client connection of any protocol: a [*conn] or an [*etcdConn].
type endpoint interface {
	netConn() net.Conn
	// disconnect closes the connection, with the reason if the protocol can express it.
	disconnect(code wire.Code, detail string)
	// interrupt is like disconnect, but also cuts short any blocked read or write.
	interrupt(code wire.Code, detail string)
}

// certificateOf returns the verified client certificate, or nil. It is valid after the first read.
func certificateOf(socket net.Conn) *x509.Certificate {
	if socket, ok := socket.(interface{ Certificate() *x509.Certificate }); ok {
		return socket.Certificate()
	}
	return nil
}

// isPlaintext reports whether a client uses plaintext on a port that offers TLS.
func isPlaintext(socket net.Conn) bool {
	conn, ok := socket.(*clientport.Conn)
	return ok && conn.Plaintext()
}

// beneathTLS returns the socket that carries a client's connection.
func beneathTLS(socket net.Conn) net.Conn {
	if conn, ok := socket.(*clientport.Conn); ok {
		return conn.Conn
	}
	return socket
}
