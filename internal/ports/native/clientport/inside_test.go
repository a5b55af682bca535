package clientport_test

import (
	"crypto/x509"
	"io"
	"net"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/native/clientport"
)

func TestAConnectionWithinTheProcessHasTheAddressOfItsClient(t *testing.T) {
	from, certificate := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}, new(x509.Certificate)
	ours, theirs, err := clientport.Connect(from, certificate)
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	if theirs.RemoteAddr() != from || theirs.Certificate() != certificate {
		t.Error(theirs.RemoteAddr(), theirs.Certificate())
	}
	if _, err := ours.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	if err := ours.Close(); err != nil {
		t.Fatal(err)
	}
	if text, err := io.ReadAll(theirs); string(text) != "hello" || err != nil {
		t.Errorf("%q, %v", text, err)
	}
}
