package console_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/console"
	"github.com/coxswain-io/coxswain/wire"
)

// gateway answers with the user for whom it is asked.
func gateway(w http.ResponseWriter, r *http.Request) {
	user, _, _ := r.BasicAuth()
	_, _ = io.WriteString(w, r.Method+" "+user)
}

func open(remote bool) *console.Console {
	return console.New(console.Config{Gateway: http.HandlerFunc(gateway), Remote: remote, CheckLogin: func(_ *http.Request, user, password string) error {
		if user != "ann" || password != "right" {
			return errors.New("wrong user or password")
		}
		return nil
	}})
}

// browser keeps cookies and the certificate that a person has.
type browser struct {
	*testing.T
	console     http.Handler
	cookies     []*http.Cookie
	certificate *x509.Certificate
}

func (b *browser) do(method, path, body string, headers ...string) *httptest.ResponseRecorder {
	b.Helper()
	r := httptest.NewRequest(method, "https://coxswain.test:7183"+path, strings.NewReader(body))
	if b.certificate != nil {
		r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{b.certificate}}}
	}
	for _, c := range b.cookies {
		r.AddCookie(c)
	}
	if strings.Contains(body, "=") {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	b.console.ServeHTTP(w, r)
	return w
}

func (b *browser) logIn(user, password string) *httptest.ResponseRecorder {
	b.Helper()
	w := b.do("POST", "/console/login", url.Values{"user": {user}, "password": {password}}.Encode())
	b.cookies = append(b.cookies, w.Result().Cookies()...)
	return w
}

func (b *browser) wants(w *httptest.ResponseRecorder, status int, body string) {
	b.Helper()
	if w.Code != status || !strings.Contains(w.Body.String(), body) {
		b.Errorf("the answer is %d %q, not %d %q", w.Code, w.Body, status, body)
	}
}

func TestThePageRunsOnlyItsOwnScripts(t *testing.T) {
	b := &browser{T: t, console: open(false)}
	page := b.do("GET", "/console/", "")
	b.wants(page, 200, `<script type="module" src="main.js"></script>`)
	policy := page.Header().Get("Content-Security-Policy")
	if !strings.Contains(policy, "default-src 'self'") || strings.Contains(policy, "unsafe") || strings.Contains(policy, "http") {
		t.Error(policy)
	}
	b.wants(b.do("GET", "/console/", "", "If-None-Match", page.Header().Get("ETag")), 304, "")

	html := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|document\.write|DOMParser|eval\(|https?://`)
	err := filepath.WalkDir("site", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) == ".svg" {
			return err
		}
		text, err := os.ReadFile(path)
		if found := html.Find(text); found != nil {
			t.Errorf("%s has %s", path, found)
		}
		b.wants(b.do("GET", "/console/"+filepath.Base(path), ""), map[bool]int{false: 200, true: 301}[filepath.Base(path) == "index.html"], "")
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestAChangeNeedsTheTokenOfItsUser(t *testing.T) {
	b := &browser{T: t, console: open(false)}
	b.wants(b.do("GET", "/v1/nodes/a", ""), 200, "GET")
	b.wants(b.do("PUT", "/v1/nodes/a", "x"), 403, "StaleToken")
	nobodys := b.do("GET", "/console/token", "").Body.String()
	b.wants(b.do("PUT", "/v1/nodes/a", "x", "Coxswain-Console", nobodys), 200, "PUT")

	b.wants(b.logIn("ann", "right"), 204, "")
	b.wants(b.do("DELETE", "/v1/nodes/a", "", "Coxswain-Console", nobodys), 403, "StaleToken")
	b.wants(b.do("DELETE", "/v1/nodes/a", "", "Coxswain-Console", b.do("GET", "/console/token", "").Body.String()), 200, "DELETE ann")
}

func TestLogoutEndsOnlyItsOwnLogin(t *testing.T) {
	c := open(true)
	first, second := &browser{T: t, console: c}, &browser{T: t, console: c}
	first.logIn("ann", "right")
	second.logIn("ann", "right")
	first.wants(first.do("POST", "/console/logout", ""), 204, "")
	first.wants(first.do("GET", "/v1/whoami", ""), 401, "AuthFailed") // with a copy of the cookie
	second.wants(second.do("GET", "/v1/whoami", ""), 200, "GET ann")
}

func TestLoginEndsTheLoginThatItReplaces(t *testing.T) {
	b := &browser{T: t, console: open(true)}
	b.logIn("ann", "right")
	replaced := &browser{T: t, console: b.console, cookies: slices.Clone(b.cookies)}
	b.logIn("ann", "right")
	replaced.wants(replaced.do("GET", "/v1/whoami", ""), 401, "AuthFailed")
}

func TestALoginIsASealedCookie(t *testing.T) {
	b := &browser{T: t, console: open(true)}
	b.wants(b.logIn("ann", "wrong"), 401, "wrong user or password")
	b.wants(b.logIn("ann", ""), 400, "Enter a user name and password")
	b.wants(b.do("POST", "/console/login", "user=ann&password=right", "Sec-Fetch-Site", "cross-site"), 403, "")
	if len(b.cookies) > 0 {
		t.Fatal(b.cookies)
	}
	b.wants(b.logIn("ann", "right"), 204, "")
	c := b.cookies[0]
	if !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || !c.Secure || strings.Contains(c.Value, "right") {
		t.Error(c)
	}
	b.wants(b.do("GET", "/v1/whoami", ""), 200, "GET ann")

	b.console = open(true) // after a restart of the server
	b.wants(b.do("GET", "/v1/whoami", ""), 401, "AuthFailed")
}

func TestOtherMachinesNeedALoginOrACertificate(t *testing.T) {
	b := &browser{T: t, console: open(true)}
	b.wants(b.do("GET", "/console/", ""), 200, "<main")
	b.wants(b.do("GET", "/v1/cluster", ""), 401, "Log in")
	b.wants(b.do("GET", "/v1/cluster", "", "Authorization", "Basic YW5uOnJpZ2h0"), 401, "Log in")
	b.certificate = &x509.Certificate{Raw: []byte("ann's")}
	b.wants(b.do("GET", "/v1/cluster", ""), 200, "GET")
}

func TestProxiedRequestNeedsALogin(t *testing.T) {
	for _, header := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Real-IP", "Via"} {
		b := &browser{T: t, console: open(false)}
		b.wants(b.do("GET", "/v1/cluster", "", header, ""), 401, "--allow-anonymous")
		b.logIn("ann", "right")
		b.wants(b.do("GET", "/v1/cluster", "", header, "192.0.2.1"), 200, "GET ann")

		for remote, want := range map[bool]int{false: 200, true: 401} {
			b = &browser{T: t, console: console.New(console.Config{Gateway: http.HandlerFunc(gateway), Remote: remote, AllowAnonymous: true})}
			b.wants(b.do("GET", "/v1/cluster", "", header, "192.0.2.1"), want, "")
		}
	}
}

func TestConsoleEnforcesCertificatePolicy(t *testing.T) {
	b := &browser{T: t, console: console.New(console.Config{Gateway: http.HandlerFunc(gateway), CertificateRequired: true})}
	b.wants(b.do("GET", "/v1/nodes/a", ""), 403, "CertificateRequired")
	b.wants(b.logIn("ann", "right"), 403, "client certificate")
	b.certificate = &x509.Certificate{Raw: []byte("ann")}
	b.wants(b.do("GET", "/v1/nodes/a", ""), 200, "GET")
}

func TestConsoleSendsNoBasicChallenge(t *testing.T) {
	b := &browser{T: t, console: console.New(console.Config{Gateway: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("WWW-Authenticate", "Basic")
		w.WriteHeader(http.StatusUnauthorized)
	})})}
	if w := b.do("GET", "/v1/whoami", ""); w.Code != 401 || w.Result().Header.Get("WWW-Authenticate") != "" {
		t.Error(w.Result())
	}
}

func TestConsoleOverloadIsNotAWrongPassword(t *testing.T) {
	busy := func(*http.Request, string, string) error { return &wire.Refusal{Code: wire.CodeBusy} }
	b := &browser{T: t, console: console.New(console.Config{CheckLogin: busy})}
	b.wants(b.logIn("ann", "right"), 503, "")
}
