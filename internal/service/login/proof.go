package login

import (
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/access"
)

// Proof is the result of a successful login. It holds no secret.
type Proof struct {
	access.Identity

	superLine         sum       // HMAC of the super user file's line; set only if Super is true
	certificateExpiry time.Time // zero without a client certificate
}

// Verify returns an AuthFailed refusal if the user, password, token or certificate behind p has
// been deleted, replaced or has expired. It does no I/O, and so does not check the super user file;
// use [Door.SuperUserVerifier] for that.
func (d *Door) Verify(p *Proof, cluster Cluster) error {
	if !p.certificateExpiry.IsZero() && d.now().After(p.certificateExpiry) {
		return refused("the client certificate expired at %s", p.certificateExpiry.UTC().Format(time.RFC3339))
	}
	if p.User == "" || p.Super {
		return nil
	}
	record, known := cluster.User(p.User)
	if !known {
		return refused("user %s was deleted", p.User)
	}
	for i := range record.Tokens {
		if token := &record.Tokens[i]; token.Credential() == p.Credential {
			return d.checkExpiry(p.User, token)
		}
	}
	if p.Credential != "" && !record.HasCredential(p.Credential) {
		return refused("the password of user %s was changed, or the token was revoked", p.User)
	}
	return nil
}

// SuperUserVerifier returns a function that rejects super user logins which no longer match the
// file. The function reads the file at most once.
func (d *Door) SuperUserVerifier() func(*Proof) error {
	read := sync.OnceValues(d.super.read)
	return func(p *Proof) error {
		if !p.Super {
			return nil
		}
		if line, err := read(); exhausted(err) || err == nil && d.passwords.sumOf(line) == p.superLine {
			return nil
		}
		return refused("the super user file was changed or removed")
	}
}
