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
	"github.com/coxswain-io/coxswain/internal/base/tokentext"
	"github.com/coxswain-io/coxswain/wire"
)

// Config configures a [Door].
type Config struct {
	// SuperUserFile names a file with one line, NAME:PASSWORD. A client that logs in with those
	// credentials is an administrator. The file is ignored unless only its owner can access it
	// (mode 0600); if root owns it, its group may also read it. It may be absent, and may appear or
	// change at any time.
	SuperUserFile string
	// Now returns the time (default: time.Now).
	Now func() time.Time
	// Log receives messages about the state of SuperUserFile.
	Log zerolog.Logger
}

// A Door authenticates clients.
type Door struct {
	now       func() time.Time
	super     superUser
	passwords passwords
	uses      tokenUses
	closing   context.Context
	close     context.CancelFunc
}

// NewDoor returns a new Door. The caller must close it.
func NewDoor(c Config) *Door {
	if c.Now == nil {
		c.Now = time.Now
	}
	d := &Door{now: c.Now, super: superUser{file: c.SuperUserFile, log: c.Log}}
	d.closing, d.close = context.WithCancel(context.Background())
	d.passwords.init(c.Now)
	_, _ = d.super.read() // log any problem with the file at startup
	return d
}

// Close aborts the logins that are queued for hashing. Afterwards, any login that needs hashing
// fails with Busy.
func (d *Door) Close() { d.close() }

// Knows reports whether name is a user of the cluster or the super user. It checks no password.
func (d *Door) Knows(name string, user func(string) (access.UserRecord, bool)) bool {
	if _, known := user(name); known {
		return true
	}
	line, err := d.super.read()
	super, _, _ := strings.Cut(line, ":")
	return err == nil && super == name || exhausted(err)
}

// An Attempt holds the credentials that a client presents.
type Attempt struct {
	User        string
	Secret      wire.Secret       // password or token
	Certificate *x509.Certificate // already verified; nil if there is none
	Principal   string            // already verified by SASL; empty if there is none
	Addr        netip.Addr        // the client's address; invalid if it has none

	// staleSeal is set if Secret comes from an invalid sealed login. The login then fails, but does
	// not count as a password guess.
	staleSeal bool
}

// Cluster provides the cluster's replicated login settings and users.
type Cluster struct {
	Required bool                                        // anonymous clients are rejected
	User     func(name string) (access.UserRecord, bool) // looks up a user by name
}

// Authenticate authenticates a client. With the result, [Door.Verify] can later check that the login
// is still valid. Errors are of type [*wire.Refusal], with code AuthFailed, or Busy if the client may
// retry.
func (d *Door) Authenticate(a Attempt, cluster Cluster) (Proof, error) {
	var who Proof
	if a.Addr.IsValid() {
		a.Addr = a.Addr.Unmap().WithZone("")
		who.IDs = append(who.IDs, access.ID{Scheme: access.IP, Name: a.Addr.String()})
	}
	named := "" // the user named by the certificate or SASL principal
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
	if access.CheckName(a.User) != nil { // validate the name before it is stored or logged
		return refused("a password or token requires a user name")
	}
	if a.staleSeal {
		return refused("the password of user %s was changed, or the token was revoked", a.User)
	}
	// Valid tokens bypass the backoff, because tokens cannot be guessed. They do not reset it
	// either, or a program that often logs in with a token would lift the limit on password guesses
	// from its address.
	record, known := cluster.User(a.User)
	if token := tokenOf(record, a.Secret); token != nil {
		proof.Credential = token.Credential()
		return d.checkExpiry(a.User, token)
	}
	who := d.passwords.visitor(a)
	if wait := d.passwords.mustWait(who); wait > 0 {
		// During the backoff, reject a wrong token with AuthFailed rather than Busy. A client that
		// has several tokens does not try the next one after Busy.
		if tokentext.Matches(a.User, string(a.Secret)) {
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

// tokenOf returns the token of u that matches secret, or nil.
func tokenOf(u access.UserRecord, secret wire.Secret) (found *access.Token) {
	hash := sha256.Sum256([]byte(secret))
	for i := range u.Tokens { // compare all, so that timing does not reveal which one matched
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
