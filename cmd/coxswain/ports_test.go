package main

import (
	"context"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/internal/ports/gateway"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestClosingPortsCompletesUnreadResponses(t *testing.T) {
	s := servertest.Start(t, 1, func(c *server.Config) { c.EtcdAddr = "127.0.0.1:0" }).Server(0)
	httpPort, err := gateway.Listen("127.0.0.1:0", 8, nil)
	if err != nil {
		t.Fatal(err)
	}
	g := gateways{http: httpPort, log: zerolog.Nop()}
	defer g.close(t.Context())
	g.started(s)
	adminPort, err := admin.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer closeAdmin(adminPort, g.log)
	g.serveConsole(&options{adminAddr: adminPort.Addr()}, adminPort, s)

	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	post := func(url, body string) io.Reader {
		method := http.MethodPost
		if body == "" {
			method = http.MethodGet
		}
		request, _ := http.NewRequestWithContext(t.Context(), method, "http://"+url, strings.NewReader(body))
		r, err := client.Do(request)
		if err != nil || r.StatusCode >= 300 {
			t.Fatal(url, r, err)
		}
		t.Cleanup(func() { r.Body.Close() })
		return r.Body
	}
	value := strings.Repeat("x", 500_000)
	post(httpPort.Addr()+"/v1/nodes/large", value)
	post(g.etcdAddr+"/v3/kv/put", `{"key":"YQ==","value":"`+base64.StdEncoding.EncodeToString([]byte(value))+`"}`)
	unread := map[string]io.Reader{
		"HTTP":    post(httpPort.Addr()+"/v1/nodes/large", ""),
		"console": post(adminPort.Addr()+"/v1/nodes/large", ""),
		"etcd":    post(g.etcdAddr+"/v3/kv/range", `{"key":"YQ=="}`),
	}
	g.close(t.Context())
	if err := adminPort.Close(t.Context()); err != nil {
		t.Error(err)
	}
	for name, body := range unread {
		if n, err := io.Copy(io.Discard, body); err != nil || n < int64(len(value)) {
			t.Errorf("%s: got %d bytes and %v", name, n, err)
		}
	}
}

func TestHTTPPortsFollowAllowPlaintext(t *testing.T) {
	files := certificates.NewAuthority(t, "ca").Issue(t, t.TempDir(), "127.0.0.1")
	trust, err := client.LoadTLS(files.CA, files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	served := func(url string, http2 bool) bool {
		transport := &http.Transport{TLSClientConfig: trust.Clone(), Protocols: new(http.Protocols)}
		defer transport.CloseIdleConnections()
		transport.Protocols.SetHTTP1(!http2)
		transport.Protocols.SetHTTP2(http2)
		transport.Protocols.SetUnencryptedHTTP2(http2)
		r, err := (&http.Client{Transport: transport}).Get(url + "/readyz")
		return err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusServiceUnavailable // no server has started
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for _, allowed := range []bool{false, true} {
		o := &options{Config: server.Config{ClientTLS: files, ClientPlaintext: allowed}, httpAddr: "127.0.0.1:0", adminAddr: ":0"}
		httpPort, err := listenHTTP(o, o.httpAddr)
		if err != nil {
			t.Fatal(err)
		}
		defer httpPort.Close(stopped)
		adminPort, err := listenAdmin(o)
		if err != nil {
			t.Fatal(err)
		}
		defer adminPort.Close(stopped)
		silent, err := net.Dial("tcp", httpPort.Addr()) // it must not block the others
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		_, port, _ := net.SplitHostPort(adminPort.Addr())
		for _, c := range []struct {
			addr  string
			http2 bool
		}{{httpPort.Addr(), false}, {httpPort.Addr(), true}, {"127.0.0.1:" + port, false}} {
			if plain, secure := served("http://"+c.addr, c.http2), served("https://"+c.addr, c.http2); plain != allowed || !secure {
				t.Errorf("%+v with plaintext allowed %t: HTTP %t, HTTPS %t", c, allowed, plain, secure)
			}
		}
	}
}

func TestProfilesAreServedOnlyOnTheSocket(t *testing.T) {
	s := servertest.Start(t, 1).Server(0)
	dir, err := os.MkdirTemp("", "socket") // short, unlike the test's own
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	p := adminPorts{dataDir: dir, log: zerolog.Nop()}
	defer p.close()
	if p.port, err = admin.Listen("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	p.port.Started(s, nil)
	expect := func(network string, l *admin.Listener, status int) {
		t.Helper()
		dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial(network, l.Addr()) }
		client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
		for _, name := range []string{"", "heap", "goroutine?debug=1", "cmdline"} {
			r, err := client.Get("http://localhost/debug/pprof/" + name)
			if err != nil {
				t.Fatal(err)
			}
			r.Body.Close()
			if r.StatusCode != status {
				t.Errorf("%q over %s: status %d, want %d", name, network, r.StatusCode, status)
			}
		}
	}
	p.waiting("its peers")
	expect("unix", p.socket, http.StatusOK)
	p.port.Started(s, nil)
	if err := p.control(s, nil, http.NotFoundHandler()); err != nil {
		t.Fatal(err)
	}
	expect("unix", p.socket, http.StatusOK)
	expect("tcp", p.port, http.StatusNotFound)
}

func TestHTTPPortOpensByDefaultOnlyWithoutOwnAddress(t *testing.T) {
	for setting, want := range map[string]string{
		"log-level=info":             httpAddrDefault,
		"http-addr=127.0.0.1:8080":   "127.0.0.1:8080",
		"http-addr=off":              "",
		"client-addr=127.0.0.1:7181": "",
		"admin-addr=off":             "",
		"etcd-addr=127.0.0.1:2379":   "",
		"members=1=127.0.0.1:7182":   "",
	} {
		name, text, _ := strings.Cut(setting, "=")
		o, err := loadOptions(map[string]string{name: text})
		if err != nil || o.httpAddr != want || o.listenAddrs()["http-addr"] != want || o.httpOptional != (want == httpAddrDefault) {
			t.Errorf("%s: got %q, %v; want %q", setting, o.httpAddr, err, want)
		}
	}
}

func TestTakenHTTPPortIsFatalOnlyIfRequested(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	defer zerolog.SetGlobalLevel(zerolog.GlobalLevel()) // the commands of other tests set it
	zerolog.SetGlobalLevel(zerolog.InfoLevel)
	for _, optional := range []bool{true, false} {
		var log strings.Builder
		g, err := openGateways(&options{httpAddr: taken.Addr().String(), httpOptional: optional}, zerolog.New(&log))
		if g.http != nil || (err == nil) != optional || strings.Contains(log.String(), "no HTTP port") != optional {
			t.Errorf("optional %v: got %v and the log %q", optional, err, &log)
		}
	}
}
