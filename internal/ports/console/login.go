package console

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

const (
	loginLasts = 12 * time.Hour // about one work shift
	loginMax   = 4 << 10        // maximum size of the login form, in bytes

	userLoginsMax = 100 // bounds the memory that one user can take
)

// A login is kept on the server. The browser's cookie holds only a random key to it, which is useless
// once the login has ended.
type login struct {
	user, password string
	active         context.Context // done when the login ends, which also ends its event streams
	end            context.CancelFunc
}

// logins holds the current logins by their cookies.
type logins struct {
	mu  sync.Mutex
	all map[string]login
}

// add starts the login l. It ends the user's oldest login if there are too many.
func (ls *logins) add(key string, l login) {
	l.active, l.end = context.WithTimeout(context.Background(), loginLasts)
	ls.mu.Lock()
	defer ls.mu.Unlock()
	maps.DeleteFunc(ls.all, func(_ string, other login) bool { return other.active.Err() != nil })
	own := slices.DeleteFunc(slices.Collect(maps.Values(ls.all)), func(other login) bool { return other.user != l.user })
	if len(own) >= userLoginsMax {
		slices.MinFunc(own, func(a, b login) int { return a.until().Compare(b.until()) }).end()
	}
	ls.all[key] = l
}

func (ls *logins) get(key string) (login, bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l, ok := ls.all[key]
	if !ok || l.active.Err() != nil {
		return login{}, false
	}
	return l, true
}

func (l login) until() time.Time {
	deadline, _ := l.active.Deadline()
	return deadline
}

// logIn verifies a user name and password, and sets the login cookie.
func (c *Console) logIn(w http.ResponseWriter, r *http.Request) {
	if err := http.NewCrossOriginProtection().Check(r); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	if c.lacksCertificate(r) {
		http.Error(w, certificateAdvice, http.StatusForbidden)
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, loginMax)
	l := login{user: r.PostFormValue("user"), password: r.PostFormValue("password")}
	if l.user == "" || l.password == "" {
		http.Error(w, "Enter a user name and password.", http.StatusBadRequest)
		return
	}
	if err := c.config.CheckLogin(r, l.user, l.password); err != nil {
		status := http.StatusUnauthorized
		if errors.Is(err, wire.CodeBusy) || errors.Is(err, wire.CodeNoQuorum) {
			status = http.StatusServiceUnavailable // the password was not checked
		}
		http.Error(w, err.Error(), status)
		return
	}
	if replaced, ok := c.loginOf(r); ok { // the browser is about to lose its cookie, and so could not log it out
		replaced.end()
	}
	cookie := cookieOf(r)
	cookie.Value = rand.Text()
	c.logins.add(cookie.Name+cookie.Value, l)
	http.SetCookie(w, cookie)
	w.WriteHeader(http.StatusNoContent)
}

func (c *Console) logOut(w http.ResponseWriter, r *http.Request) {
	if l, ok := c.loginOf(r); ok {
		l.end()
	}
	cookie := cookieOf(r)
	cookie.MaxAge = -1
	http.SetCookie(w, cookie)
	w.WriteHeader(http.StatusNoContent)
}

// cookieOf returns the login cookie, without a value, for the address that the browser used. The
// cookie's name includes the port, because browsers send a host's cookies to all of its ports, and
// those ports may be tunnels to different servers.
func cookieOf(r *http.Request) *http.Cookie {
	_, port, err := net.SplitHostPort(r.Host)
	if err != nil {
		port = "0" // the scheme's default port
	}
	cookie := &http.Cookie{Name: "coxswain-" + port, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode}
	if r.TLS != nil {
		cookie.Name, cookie.Secure = "__Host-"+cookie.Name, true
	}
	return cookie
}

// loginOf returns the login in r's cookie, and reports whether it is valid and unexpired.
func (c *Console) loginOf(r *http.Request) (l login, ok bool) {
	cookie, err := r.Cookie(cookieOf(r).Name)
	if err != nil {
		return login{}, false
	}
	return c.logins.get(cookie.Name + cookie.Value)
}

// token returns the CSRF token that writes by r's user must carry. It depends on the user, so that
// nobody can fetch another user's token.
func (c *Console) token(r *http.Request) string {
	h := hmac.New(sha256.New, c.key[:])
	l, _ := c.loginOf(r)
	h.Write([]byte(l.user))
	if certificate := certificateOf(r); certificate != nil {
		h.Write(certificate.Raw)
	}
	return hex.EncodeToString(h.Sum(nil))
}

func (c *Console) hasToken(r *http.Request) bool {
	return hmac.Equal([]byte(r.Header.Get("Coxswain-Console")), []byte(c.token(r)))
}

// giveToken responds with the CSRF token. Browsers do not let pages from other origins read it.
func (c *Console) giveToken(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write([]byte(c.token(r))) // fails only if the client has disconnected
}

// giveUser responds with the user of the login cookie. The response is empty if there is none, as for
// a user who is identified by a certificate and therefore cannot log out.
func (c *Console) giveUser(w http.ResponseWriter, r *http.Request) {
	l, _ := c.loginOf(r)
	w.Header().Set("Content-Type", "text/plain")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write([]byte(l.user)) // fails only if the client has disconnected
}

// certificateOf returns the verified certificate of a client, or nil.
func certificateOf(r *http.Request) *x509.Certificate {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 {
		return nil
	}
	return r.TLS.VerifiedChains[0][0]
}
