package login

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/tokentext"
	"github.com/coxswain-io/coxswain/wire"
)

// Config of a [Door].
type Config struct {
	// SuperUserFile has one line NAME:PASSWORD. Who logs in with them is an administrator. Only its owner may have access to the file
	// (mode 0600), otherwise it is not used. It may be absent, and appear or change at any time.
	SuperUserFile string
	// Now returns the time (default: time.Now).
	Now func() time.Time
	// Log receives what is wrong with the SuperUserFile.
	Log zerolog.Logger
}

// Door is where clients log in.
type Door struct {
	now       func() time.Time
	super     superUser
	passwords passwords
	uses      tokenUses
	closing   context.Context
	close     context.CancelFunc
}

// NewDoor returns a door, which is to be closed.
func NewDoor(c Config) *Door {
	if c.Now == nil {
		c.Now = time.Now
	}
	d := &Door{now: c.Now, super: superUser{file: c.SuperUserFile, log: c.Log}}
	d.closing, d.close = context.WithCancel(context.Background())
	d.passwords.init(c.Now)
	_, _ = d.super.read() // says at once what is wrong with it
	return d
}

// Close ends all waiting. Passwords that are not known are answered with Busy from then on.
func (d *Door) Close() { d.close() }

// Knows reports whether there is a user with that name, or a super user. It checks no password.
func (d *Door) Knows(name string, user func(string) (access.UserRecord, bool)) bool {
	if _, known := user(name); known {
		return true
	}
	line, err := d.super.read()
	super, _, _ := strings.Cut(line, ":")
	return err == nil && super == name || exhausted(err)
}

// Attempt is what a client shows.
type Attempt struct {
	User        string
	Secret      wire.Secret       // password or token
	Certificate *x509.Certificate // verified; nil for none
	Principal   string            // verified by SASL; empty for none
	Addr        netip.Addr        // of the client; invalid if it has none

	staleTicket bool // Secret is known to be wrong, and is not a guess
}

// Cluster is what the cluster says about logins.
type Cluster struct {
	Required bool                                        // clients without a user are turned away
	User     func(name string) (access.UserRecord, bool) // returns a user, and whether there is one with that name
}

// Identify returns who the client is. Errors are of type [*wire.Refusal]: AuthFailed, or Busy if the client may try again.
func (d *Door) Identify(a Attempt, cluster Cluster) (access.Identity, error) {
	proof, err := d.Authenticate(a, cluster)
	proof.Credential = ""
	return proof.Identity, err
}

// Authenticate is like Identify, but its result can be verified again later.
func (d *Door) Authenticate(a Attempt, cluster Cluster) (Proof, error) {
	var who Proof
	if a.Addr.IsValid() {
		a.Addr = a.Addr.Unmap().WithZone("")
		who.IDs = append(who.IDs, access.ID{Scheme: access.IP, Name: a.Addr.String()})
	}
	named := "" // by the certificate
	if a.Certificate != nil {
		named, who.certificateExpiry = a.Certificate.Subject.CommonName, a.Certificate.NotAfter
		who.IDs = append(who.IDs, subjectIDs(a.Certificate)...)
	}
	if a.Principal != "" {
		if _, known := cluster.User(a.Principal); known {
			named = a.Principal
		}
	}
	switch {
	case a.Secret != "":
		if err := d.checkSecret(a, cluster, &who); err != nil {
			return Proof{}, err
		}
		who.User = a.User
		return who, nil
	case a.User != "" && a.User != named:
		return Proof{}, refused("%s", cannotBe(a.User, named))
	}
	if named != "" {
		if _, ok := cluster.User(named); ok {
			who.User = named
			return who, nil
		}
	}
	switch {
	case a.User != "":
		return Proof{}, refused("the client certificate is for %q, which is not a user of this cluster", named)
	case !cluster.Required:
		return who, nil
	case named != "":
		return Proof{}, refused("this cluster requires a login, and the client certificate is for %q, which is not a user; an administrator can add the user", named)
	}
	return Proof{}, refused("this cluster requires a login: connect as a user, with a password, a token or a client certificate")
}

func cannotBe(user, named string) string {
	if named == "" {
		return fmt.Sprintf("user %q needs a password, a token or a client certificate", user)
	}
	return fmt.Sprintf("user %q needs a password or a token: the client certificate is for %q", user, named)
}

// checkSecret verifies a password or token and records in proof which one it was.
func (d *Door) checkSecret(a Attempt, cluster Cluster, proof *Proof) error {
	if access.CheckName(a.User) != nil { // before it is kept or logged anywhere
		return refused("a password or token requires a user name")
	}
	if a.staleTicket {
		return refused("the password of user %s was changed, or the token was revoked", a.User)
	}
	// Tokens cannot be guessed, so they bypass the backoff. They do not reset it either, or a busy
	// program would lift the limit on password guesses from its address.
	record, known := cluster.User(a.User)
	if token := tokenOf(record, a.Secret); token != nil {
		proof.Credential = token.Credential()
		return d.checkExpiry(a.User, token)
	}
	who := d.passwords.visitor(a)
	if wait := d.passwords.mustWait(who); wait > 0 {
		if tokentext.Matches(a.User, string(a.Secret)) { // only a refusal makes a client turn to its next token
			return wrongSecret(a.User)
		}
		return busy("too many failed logins for user %q from this address: try again in %v", a.User, wait)
	}
	line, fileErr := d.super.read()
	if given := d.passwords.sumOf(a.User + ":" + string(a.Secret)); fileErr == nil && given == d.passwords.sumOf(line) {
		d.passwords.forgive(who)
		proof.Super, proof.superLine = true, given
		return nil
	}
	right, err := d.passwords.check(d.closing, who, record.Password, a.Secret)
	switch {
	case err != nil:
		return err
	case right && known:
		proof.Credential = record.PasswordCredential()
		return nil
	case exhausted(fileErr):
		return busy("the server is out of file descriptors or memory; try another server")
	case !known:
		d.super.missed()
	}
	return wrongSecret(a.User)
}

func wrongSecret(user string) error {
	return refused("user %q is unknown, or the password or token is wrong", user)
}

func (d *Door) checkExpiry(user string, token *access.Token) error {
	d.uses.note(user, token, d.now())
	if end := time.UnixMilli(token.EndMS); !d.now().Before(end) {
		return refused("token %q of user %q expired at %s; an administrator can issue a new token", token.Name, user, end.UTC().Format(time.RFC3339))
	}
	return nil
}

// tokenOf returns the token of a user that a secret is; nil if it is none.
func tokenOf(u access.UserRecord, secret wire.Secret) (found *access.Token) {
	hash := sha256.Sum256([]byte(secret))
	for i := range u.Tokens { // all, so that the time does not tell which
		if subtle.ConstantTimeCompare(u.Tokens[i].Hash[:], hash[:]) == 1 {
			found = &u.Tokens[i]
		}
	}
	return found
}

func refused(format string, args ...any) error {
	return &wire.Refusal{Code: wire.CodeAuthFailed, Detail: fmt.Sprintf(format, args...)}
}

func busy(format string, args ...any) error {
	return &wire.Refusal{Code: wire.CodeBusy, Detail: fmt.Sprintf(format, args...)}
}
