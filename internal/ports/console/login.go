package console

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

const (
	loginLasts = 12 * time.Hour // cookie lifetime: about one work shift
	loginMax   = 4 << 10        // maximum size of the login form, in bytes
)

// login is the content of the login cookie.
type login struct {
	User, Password string
	Until          time.Time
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
	l := login{User: r.PostFormValue("user"), Password: r.PostFormValue("password"), Until: time.Now().Add(loginLasts)}
	if l.User == "" || l.Password == "" {
		http.Error(w, "Enter a user name and password.", http.StatusBadRequest)
		return
	}
	if err := c.config.CheckLogin(r, l.User, l.Password); err != nil {
		status := http.StatusUnauthorized
		if errors.Is(err, wire.CodeBusy) || errors.Is(err, wire.CodeNoQuorum) {
			status = http.StatusServiceUnavailable // the password was not checked
		}
		http.Error(w, err.Error(), status)
		return
	}
	text, err := json.Marshal(l)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	cookie := cookieOf(r)
	cookie.Value = base64.RawURLEncoding.EncodeToString(c.seal().Seal(nil, nil, text, []byte(cookie.Name)))
	http.SetCookie(w, cookie)
	w.WriteHeader(http.StatusNoContent)
}

func (c *Console) logOut(w http.ResponseWriter, r *http.Request) {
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

// seal returns the cookie cipher, which generates its own random nonces.
func (c *Console) seal() cipher.AEAD {
	block, err := aes.NewCipher(c.key[:])
	if err == nil {
		var aead cipher.AEAD
		if aead, err = cipher.NewGCMWithRandomNonce(block); err == nil {
			return aead
		}
	}
	panic(err) // only for an invalid key size
}

// loginOf returns the login in r's cookie, and reports whether it is valid and unexpired.
func (c *Console) loginOf(r *http.Request) (l login, ok bool) {
	cookie, err := r.Cookie(cookieOf(r).Name)
	if err != nil {
		return login{}, false
	}
	sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	if err != nil {
		return login{}, false
	}
	text, err := c.seal().Open(nil, nil, sealed, []byte(cookie.Name))
	if err != nil || json.Unmarshal(text, &l) != nil || time.Now().After(l.Until) {
		return login{}, false
	}
	return l, true
}

// token returns the CSRF token that writes by r's user must carry. It depends on the user, so that
// nobody can fetch another user's token.
func (c *Console) token(r *http.Request) string {
	h := hmac.New(sha256.New, c.key[:])
	l, _ := c.loginOf(r)
	h.Write([]byte(l.User))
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

// certificateOf returns the verified certificate of a client, or nil.
func certificateOf(r *http.Request) *x509.Certificate {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 {
		return nil
	}
	return r.TLS.VerifiedChains[0][0]
}
