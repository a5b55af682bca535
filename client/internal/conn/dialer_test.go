package conn

import (
	"context"
	"net"
	"os"
	"strings"
	"testing"
	"time"
)

// A server to which many come back at once answers late: the client waits longer after each round, up to half of its timeout.
func TestPatienceGrowsWithEachRoundWithoutSuccess(t *testing.T) {
	d := NewDialer([]string{"one:1", "two:1"}, nil)
	for failures, want := range map[int]time.Duration{0: 2, 1: 2, 2: 4, 3: 4, 4: 5, 1000: 5} {
		d.failures = failures
		if got := d.Patience(2*time.Second, 5*time.Second); got != want*time.Second {
			t.Errorf("after %d failures: %v, want %ds", failures, got, want)
		}
	}
}

// What net.Dial takes as an address is one here too.
func TestServersMayBeWrittenAsForNetDial(t *testing.T) {
	for server, want := range map[string]string{":7181": ":7181", "127.0.0.1:https": "127.0.0.1:443"} {
		d := NewDialer([]string{server}, nil)
		if got, err := d.Addresses(t.Context(), server); err != nil || len(got) == 0 || !strings.HasSuffix(got[0], want) {
			t.Errorf("%q: %q, %v", server, got, err)
		}
	}
}

// Preferred servers are tried first, and again when the connection to another one has ended.
func TestPreferredServersComeFirst(t *testing.T) {
	var dialed []string
	refuse := func(_ context.Context, _, addr string) (net.Conn, error) {
		dialed = append(dialed, addr)
		return nil, net.ErrClosed
	}
	d := NewDialer([]string{"far:1", "near:1", "far:2", "near:2", "far:3"}, refuse)
	d.Prefer([]string{"near:1", "near:2", "unknown:1"})
	near := func(addr string) bool { return strings.HasPrefix(addr, "near:") }
	connect := func() {
		if _, err := d.Connect(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}
	connect()
	if !near(dialed[0]) || !near(dialed[1]) || near(dialed[2]) || near(dialed[3]) || near(dialed[4]) {
		t.Errorf("tried in the order %v", dialed)
	}
	d.next = 3 // as after connecting to a far server
	d.Lost(&Conn{server: 2, Addr: dialed[2]}, time.Minute, net.ErrClosed)
	if connect(); !near(dialed[5]) {
		t.Errorf("after the end of a connection: %v", dialed[5])
	}
}

func TestPatienceGrowsAfterHandshakeTimeout(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	d := NewDialer([]string{"one:1", "two:1"}, func(context.Context, string, string) (net.Conn, error) { return near, nil })
	_, err := d.Connect(t.Context(), func(net.Conn, string) (*Conn, bool, error) { return nil, false, os.ErrDeadlineExceeded })
	if got := d.Patience(2*time.Second, 5*time.Second); got != 4*time.Second || err != nil {
		t.Errorf("patience %v, error %v", got, err)
	}
}
