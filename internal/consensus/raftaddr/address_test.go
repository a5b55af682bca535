package raftaddr

import (
	"net"
	"testing"
)

func TestSame(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"127.0.0.1:1", "127.0.0.1:01", true},
		{"[::ffff:127.0.0.1]:1", "127.0.0.1:1", true},
		{"LOCALHOST.:1", "localhost:1", true},
		{"localhost:1", "127.0.0.1:1", true},
		{"localhost:1", "localhost:2", false},
		{"127.0.0.1:1", "127.0.0.2:1", false},
		{"127.0.0.1:1", "127.0.0.1", false},
	} {
		if got := Same(t.Context(), c.a, c.b); got != c.same {
			t.Errorf("%s and %s: %v", c.a, c.b, got)
		}
	}
}

// A valid address can be split, and only addresses of this machine count as loopback.
func FuzzAddress(f *testing.F) {
	for _, s := range []string{"127.0.0.1:7181", "[::1]:1", "localhost:65535", "0.0.0.0:1", "[::]:1", "a:0", "a:65536", ":1", "a", "[fe80::1%eth0]:1",
		"127.1:1", "a:+1", "a b:1", "a:http", "[a]:1", "\x00:1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, addr string) {
		if Valid(addr) {
			host, port, err := net.SplitHostPort(addr)
			if err != nil || host == "" || port == "" {
				t.Errorf("%q is valid: %q, %q, %v", addr, host, port, err)
			}
		}
		if Loopback(addr) {
			if host, _, err := net.SplitHostPort(addr); err != nil || host != "localhost" && !net.ParseIP(host).IsLoopback() {
				t.Errorf("%q counts as an address of this machine: %v", addr, err)
			}
		}
	})
}
