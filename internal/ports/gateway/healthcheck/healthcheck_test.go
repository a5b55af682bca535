package healthcheck

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"
)

// networks parses a list that is right.
func networks(t *testing.T, text string) Networks {
	t.Helper()
	n, err := ParseNetworks(text)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// plan returns the plan of a check that is right.
func plan(t *testing.T, s Spec) *Plan {
	t.Helper()
	p, err := s.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return &p
}

func TestProbe(t *testing.T) {
	t.Parallel()
	asked := make(chan string, 10)
	hang := make(chan struct{})
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.URL.Path
		switch r.URL.Path {
		case "/ill":
			http.Error(w, "secret", http.StatusServiceUnavailable)
		case "/elsewhere":
			http.Redirect(w, r, "/well", http.StatusFound)
		case "/hangs":
			<-hang
		}
	}))
	end := sync.OnceFunc(func() {
		close(hang)
		service.Close() // waits for the questions under way
	})
	defer end()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody := closed.Addr().String()
	if err := closed.Close(); err != nil {
		t.Fatal(err)
	}
	address := strings.TrimPrefix(service.URL, "http://")
	p := NewProber(networks(t, "127.0.0.0/8"), nil)
	for _, test := range []struct {
		spec Spec
		want string
	}{
		{Spec{HTTP: service.URL + "/well"}, ""},
		{Spec{HTTP: service.URL + "/ill"}, "status 503"},
		{Spec{HTTP: service.URL + "/elsewhere"}, "status 302"},
		{Spec{HTTP: service.URL + "/hangs", Timeout: "50ms"}, timedOut},
		{Spec{HTTP: "http://" + nobody}, refused},
		{Spec{HTTP: "https://" + address}, noAnswer},
		{Spec{TCP: address}, ""},
		{Spec{TCP: nobody}, refused},
	} {
		if got := p.Probe(t.Context(), "", plan(t, test.spec)); got != test.want {
			t.Errorf("%+v: %q, want %q", test.spec, got, test.want)
		}
	}
	end()
	close(asked)
	var paths []string
	for path := range asked {
		paths = append(paths, path)
	}
	if got := strings.Join(paths, " "); got != "/well /ill /elsewhere /hangs" {
		t.Errorf("asked for %s: a redirect was followed", got)
	}
}

// The address is looked at when the connection is made, so a name gives no way around the list.
func TestNoConnectionToOtherAddresses(t *testing.T) {
	t.Parallel()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	connected := make(chan struct{}, 10)
	go func() {
		defer close(connected)
		for {
			c, err := socket.Accept()
			if err != nil {
				return
			}
			connected <- struct{}{}
			c.Close()
		}
	}()
	port := socket.Addr().(*net.TCPAddr).AddrPort().Port()
	_, text, _ := net.SplitHostPort(socket.Addr().String())
	for _, p := range []*Prober{
		NewProber(networks(t, "127.0.0.2/32"), nil),
		NewProber(networks(t, "127.0.0.0/8"), []uint16{port}), // a port of this server
	} {
		for _, spec := range []Spec{{TCP: "127.0.0.1:" + text}, {TCP: "localhost:" + text}, {HTTP: "http://localhost:" + text}} {
			if got := p.Probe(t.Context(), "", plan(t, spec)); got != errForbidden.Error() {
				t.Errorf("%+v: %q", spec, got)
			}
		}
	}
	if err := socket.Close(); err != nil {
		t.Fatal(err)
	}
	if _, some := <-connected; some {
		t.Error("there was a connection")
	}
}

func TestNetworks(t *testing.T) {
	t.Parallel()
	own := []uint16{7181}
	for _, test := range []struct {
		networks, to string
		want         bool
	}{
		{"192.0.2.0/24", "192.0.2.7:80", true},
		{"192.0.2.0/24", "[::ffff:192.0.2.7]:80", true},
		{"192.0.2.0/24", "198.51.100.7:80", false},
		{"192.0.2.0/24", "192.0.2.7:7181", false},
		{"192.0.2.0/24, 192.0.2.7:7181", "192.0.2.7:7181", true},
		{"192.0.2.7:7181", "192.0.2.7:80", false},
		{"0.0.0.0/0,::/0", "0.0.0.0:80", false},
		{"0.0.0.0/0,::/0", "[2001:db8::1]:80", true},
		{"0.0.0.0/0,::/0", "[fe80::1%lo]:80", false},
		{"fe80::/10", "[fe80::1%lo]:80", true},
		{"", "192.0.2.7:80", false},
	} {
		n := networks(t, test.networks)
		if got := n.allow(netip.MustParseAddrPort(test.to), own); got != test.want {
			t.Errorf("%q allows %s: %t", test.networks, test.to, got)
		}
	}
	for _, text := range []string{"10.0.0.0", "10.0.0.0/33", "example.org:80", "all"} {
		if _, err := ParseNetworks(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
	if NewProber(Networks{}, nil) != nil {
		t.Error("there is a prober without a network")
	}
}

func TestSpecs(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		spec Spec
		want string
	}{
		{Spec{}, "want one of http, tcp and ttl"},
		{Spec{TCP: "127.0.0.1:80", TTL: "10s"}, "want one of"},
		{Spec{TCP: "127.0.0.1"}, "want HOST:PORT"},
		{Spec{HTTP: "ftp://127.0.0.1"}, "want a URL"},
		{Spec{HTTP: "http://"}, "want a URL"},
		{Spec{HTTP: "http://user:secret@127.0.0.1"}, "no password"},
		{Spec{TTL: "1ms"}, "from 1s to 1h"},
		{Spec{TTL: "10s", Interval: "1s"}, "are for http and tcp"},
		{Spec{TCP: "127.0.0.1:80", Interval: "often"}, "interval"},
		{Spec{TCP: "127.0.0.1:80", Timeout: "1h"}, "timeout: want a duration from 10ms to 10s"},
		{Spec{TCP: strings.Repeat("a", 2000) + ":80"}, "at most 1024 bytes"},
	} {
		if _, err := test.spec.Plan(); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: %v, want %s", test.spec, err, test.want)
		}
	}
}

func TestProbeGroupsDoNotWaitForEachOther(t *testing.T) {
	arrived := make(chan struct{})
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hangs" {
			arrived <- struct{}{}
			<-r.Context().Done()
		}
	}))
	defer service.Close()
	p := NewProber(networks(t, "127.0.0.0/8"), nil)
	var hanging sync.WaitGroup
	defer hanging.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range probesMax {
		hanging.Go(func() { p.Probe(ctx, "busy", &Plan{url: service.URL + "/hangs", timeout: time.Hour}) })
		<-arrived
	}
	if why := p.Probe(ctx, "quiet", &Plan{url: service.URL, timeout: time.Hour}); why != "" {
		t.Error(why)
	}
}
