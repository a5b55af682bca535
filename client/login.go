package client

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"unique"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/internal/conn"
	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/base/tokentext"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/wire"
)

// A Secret is a password or token that is redacted by fmt, slog and encoding/json, even when
// nested. Secrets are comparable. The zero value is empty.
type Secret struct {
	// The double indirection hides the text from fmt; see the secret type.
	handle unique.Handle[unique.Handle[string]]
}

// NewSecret returns a Secret containing text.
func NewSecret(text string) Secret {
	if text == "" {
		return Secret{}
	}
	return Secret{unique.Make(unique.Make(text))}
}

// MarshalText returns a redacted placeholder.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// ReadSecret reads a secret from the first line of a file. It removes the spaces around a token.
func ReadSecret(file string) (Secret, error) {
	text, err := wholefile.Read(file)
	if err != nil {
		return Secret{}, err
	}
	if decoded, err := usertext.Decode(text); err == nil { // otherwise the bytes are the secret
		text = []byte(decoded)
	}
	line, _, _ := strings.Cut(strings.TrimPrefix(string(text), "\ufeff"), "\n")
	line, _, _ = strings.Cut(line, "\r")
	trimmed := strings.TrimSpace(line) // only for a token, since spaces may belong to a password
	switch {
	case strings.Contains(line, "\x00"): // such as UTF-16 without a byte order mark
		return Secret{}, fmt.Errorf("%s is not UTF-8 text; save it as UTF-8", file)
	case isToken(trimmed):
		line = trimmed
	case isToken(strings.Trim(trimmed, `"'`)):
		return Secret{}, fmt.Errorf("%s: the token is in quotes; remove them", file)
	case line == "":
		return Secret{}, fmt.Errorf("%s: the first line is empty; it must be the password or token", file)
	}
	return NewSecret(line), nil
}

func isToken(text string) bool {
	user, _, _ := strings.Cut(text, ":")
	return access.CheckName(user) == nil && tokentext.Matches(user, text)
}

// IsZero reports whether s is empty.
func (s Secret) IsZero() bool { return s == Secret{} }

// Reveal returns the plaintext.
func (s Secret) Reveal() string {
	if s.IsZero() {
		return ""
	}
	return s.handle.Value().Value()
}

// String returns "[redacted]", or "" if s is empty.
func (s Secret) String() string {
	if s.IsZero() {
		return ""
	}
	return "[redacted]"
}

// Format redacts the secret for every verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, s.String()) }

// LogValue redacts the secret for slog.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.String()) }

// login validates the credentials. If User is empty, it is taken from the token.
func (cfg Config) login() (Config, error) {
	if cfg.Password.IsZero() && cfg.Token.IsZero() {
		if cfg.User != "" && cfg.TLS == nil {
			return cfg, fmt.Errorf("user %s has neither a password nor a token: set Config.Password or Config.Token "+
				"(a client certificate names its user itself)", cfg.User)
		}
		return cfg, nil
	}
	if !cfg.Password.IsZero() && !cfg.Token.IsZero() {
		return cfg, errors.New("Config.Password and Config.Token are mutually exclusive")
	}
	if cfg.User == "" && !cfg.Token.IsZero() {
		var named bool
		cfg.User, _, named = strings.Cut(cfg.Token.Reveal(), ":")
		if !named { // may be a password, which must not be logged as a user name
			return Config{}, errors.New("the token names no user: is it a password? A token has the form USER:TEXT")
		}
	}
	if err := access.CheckName(cfg.User); err != nil {
		return cfg, fmt.Errorf("invalid user name: %w", err)
	}
	return cfg, nil
}

// loginFromEnvironment returns cfg with credentials from the environment, unless cfg already
// specifies any.
func (cfg Config) loginFromEnvironment(env clientenv.Credentials) (Config, error) {
	if cfg.User != "" || !cfg.Password.IsZero() || !cfg.Token.IsZero() {
		return cfg, nil
	}
	cfg.User, cfg.PasswordFile, cfg.TokenFile = env.User, env.PasswordFile, env.TokenFile
	for _, from := range [...]struct {
		variable, file string
		to             *Secret
	}{{"COX_PASSWORD_FILE", env.PasswordFile, &cfg.Password}, {"COX_TOKEN_FILE", env.TokenFile, &cfg.Token}} {
		if from.file == "" {
			continue
		}
		var err error
		if *from.to, err = ReadSecret(from.file); err != nil {
			return cfg, fmt.Errorf("environment variable %s: %w", from.variable, err)
		}
	}
	return cfg, nil
}

// secret returns the configured password or token.
func (c *core) secret() Secret {
	switch {
	case c.cfg.secret != nil:
		return c.cfg.secret.value()
	case !c.cfg.Token.IsZero():
		return c.cfg.Token
	}
	return c.cfg.Password
}

// logins chooses the secret for each login. During a password change, the client's file may be
// updated before the cluster is.
type logins struct {
	sent, accepted, rejected Secret // the latest of each
	rejections               int    // since the latest success
}

// choose returns the secret for the next login: the configured secret or, if that was just
// rejected, the last accepted one. A client that is moving to a better server always uses the last
// accepted secret, which is known to have been valid until the client closed its previous
// connection.
func (l *logins) choose(configured Secret, moving bool) Secret {
	l.sent = configured
	if moving || configured == l.rejected {
		l.sent = l.accepted
	}
	return l.sent
}

func (l *logins) succeeded() { *l = logins{accepted: l.sent} }

// failed records a rejection and reports whether another secret is worth trying.
func (l *logins) failed(configured Secret) (retry bool) {
	l.rejected = l.sent
	l.rejections++
	return !l.accepted.IsZero() && configured != l.accepted && l.rejections < loginRejectionsMax
}

// logIn adds the credentials to hello. Unless InsecureLogin is set, it refuses to send a secret
// over a connection that is not private.
func (c *core) logIn(hello *wire.Hello, nc net.Conn, secret Secret) error {
	hello.User = c.cfg.User
	if secret.IsZero() {
		return nil
	}
	if !c.cfg.InsecureLogin && !conn.Private(nc) {
		return conn.ErrInsecureLogin
	}
	hello.Secret = wire.Secret(secret.Reveal())
	return nil
}

// loginFailed handles a rejected login. Other servers would reject the same credentials, so
// loginFailed terminates the client unless there is another secret to try.
func (c *core) loginFailed(err error) {
	if c.cfg.secret != nil && c.logins.sent == c.logins.accepted {
		// There is no older secret to fall back on, so wait longer for the file to supply a new
		// one.
		c.cfg.secret.within(rereadWaitMax)
	}
	if !c.logins.failed(c.secret()) {
		c.endRejected(err)
	}
}

// endRejected ends the client with err, a rejection of its credentials.
func (c *core) endRejected(err error) {
	if c.cfg.User != "" {
		err = fmt.Errorf("user %s: %w", c.cfg.User, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session.End(machine.Expired, err)
	c.deliver()
}
