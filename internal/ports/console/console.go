package console

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"io/fs"
	"net/http"
	"strings"
	"time"
)

//go:embed site
var embedded embed.FS

// policy is the Content-Security-Policy. It lets the page load only its own files. It also requires
// Trusted Types without allowing any Trusted Types policy, which stops scripts from parsing strings
// as HTML.
const policy = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; object-src 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// Config configures a [Console].
type Config struct {
	Gateway http.Handler // serves requests under /v1/
	Remote  bool         // other machines can reach it, so a login or certificate is required

	// AllowAnonymous lets requests that a proxy has forwarded do without a login, unless Remote is set.
	AllowAnonymous bool

	// CheckLogin verifies a user's password.
	CheckLogin func(r *http.Request, user, password string) error

	// CertificateRequired rejects requests without a verified client certificate, with or without
	// a login. Set it if the client port requires certificates.
	CertificateRequired bool
}

// Console is a handler for requests below /console/ and /v1/.
type Console struct {
	config Config
	mux    *http.ServeMux
	key    [32]byte // signs CSRF tokens
	logins logins
}

// New returns a console.
func New(config Config) *Console {
	c := &Console{config: config, mux: http.NewServeMux(), logins: logins{all: map[string]login{}}}
	rand.Read(c.key[:]) // never returns an error
	c.mux.Handle("GET /console/", pages())
	c.mux.HandleFunc("GET /console/token", c.giveToken)
	c.mux.HandleFunc("GET /console/login", c.giveUser)
	c.mux.HandleFunc("POST /console/login", c.logIn)
	c.mux.HandleFunc("POST /console/logout", c.logOut)
	c.mux.HandleFunc("/v1/", c.ask)
	return c
}

// ServeHTTP implements [http.Handler].
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) { c.mux.ServeHTTP(w, r) }

// pages serves the embedded files. Browsers revalidate them by ETag on every load.
func pages() http.Handler {
	site, err := fs.Sub(embedded, "site")
	if err != nil {
		panic(err) // only for an invalid name
	}
	hash := sha256.New()
	err = fs.WalkDir(site, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(site, path)
		hash.Write(content)
		return err
	})
	if err != nil {
		panic(err) // the files are part of the program
	}
	tag := `"` + hex.EncodeToString(hash.Sum(nil)[:16]) + `"`
	files := http.StripPrefix("/console/", http.FileServerFS(site))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-cache")
		h.Set("ETag", tag)
		files.ServeHTTP(w, r)
	})
}

// ask forwards a request to the gateway on behalf of the logged-in user.
func (c *Console) ask(w http.ResponseWriter, r *http.Request) {
	login, loggedIn := c.loginOf(r)
	switch safe := r.Method == http.MethodGet || r.Method == http.MethodHead; {
	case c.lacksCertificate(r):
		refuse(w, http.StatusForbidden, "CertificateRequired", certificateAdvice)
		return
	case c.config.Remote && !loggedIn && certificateOf(r) == nil:
		refuse(w, http.StatusUnauthorized, "AuthFailed", "Log in to see this cluster.")
		return
	case isForwarded(r) && !loggedIn && certificateOf(r) == nil && !c.config.AllowAnonymous:
		refuse(w, http.StatusUnauthorized, "AuthFailed", "Log in to see this cluster through a proxy, or start the server with --allow-anonymous.")
		return
	case !safe && !c.hasToken(r):
		refuse(w, http.StatusForbidden, "StaleToken", "This port accepts writes only from the console. Applications should use --http-addr.")
		return
	}
	// The gateway sets its own deadlines. The admin port's are too short for event streams.
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // fails only with in-memory test writers
	_ = control.SetWriteDeadline(time.Time{})
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	asked := r.Clone(ctx)
	asked.Header.Del("Authorization")
	asked.Header.Del("Cookie")
	if loggedIn {
		asked.SetBasicAuth(login.user, login.password)
		stop := context.AfterFunc(login.active, cancel)
		defer stop()
	}
	c.config.Gateway.ServeHTTP(formLogin{w}, asked)
}

// isForwarded reports whether a reverse proxy has marked r. One that adds no header is undetectable.
func isForwarded(r *http.Request) bool {
	for name := range r.Header {
		if strings.HasPrefix(name, "X-Forwarded-") || name == "Forwarded" || name == "X-Real-Ip" || name == "Via" {
			return true
		}
	}
	return false
}

const certificateAdvice = "This cluster requires a client certificate. Install one in the browser and open the console over HTTPS, " +
	"on an --admin-addr that is not loopback."

func (c *Console) lacksCertificate(r *http.Request) bool {
	return c.config.CertificateRequired && certificateOf(r) == nil
}

// formLogin removes the gateway's authentication challenges. A browser would respond to them with
// its own password dialog instead of the console's login form.
type formLogin struct{ http.ResponseWriter }

func (w formLogin) WriteHeader(status int) {
	w.Header().Del("WWW-Authenticate")
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap supports [http.ResponseController].
func (w formLogin) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// refuse sends an RFC 9457 problem document, as the gateway does.
func refuse(w http.ResponseWriter, status int, code, detail string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	// Encoding fails only if the client has disconnected.
	_ = json.NewEncoder(w).Encode(map[string]any{"type": "about:blank", "title": http.StatusText(status), "status": status, "detail": detail, "code": code})
}
