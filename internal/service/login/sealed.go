package login

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"strings"

	"github.com/coxswain-io/coxswain/wire"
)

// A sealed login is a login credential that a client presents with each request, and that any
// server can check without keeping state. It contains the password or token, encrypted with a key
// derived from the hash that the servers store for it. Neither a sealed login nor a hash from a
// backup reveals the secret, but the two together do. The super user's key is derived from the
// password itself, so that sealed login allows offline password guessing.

// Seal returns the sealed login for a user and secret that have passed [Door.Authenticate].
func (d *Door) Seal(user string, secret wire.Secret, cluster Cluster) string {
	record, _ := cluster.User(user)
	verifier := record.Password
	if token := tokenOf(record, secret); token != nil {
		verifier = string(token.Hash[:])
	} else if line, err := d.super.read(); err == nil && d.passwords.sumOf(line) == d.passwords.sumOf(user+":"+string(secret)) {
		verifier = line
	}
	return seal(user, string(secret), verifier)
}

func seal(user, secret, verifier string) string {
	aead := newAEAD(verifier)
	// A nonce derived from the secret makes repeated logins yield the same sealed login.
	nonce := derive(verifier, "nonce", secret)[:aead.NonceSize()]
	return user + "." + base64.RawURLEncoding.EncodeToString(aead.Seal(nonce, nonce, []byte(secret), []byte(user)))
}

// Unseal decrypts a sealed login and returns its credentials, to be passed to [Door.Authenticate].
// A sealed login that is malformed, forged or revoked yields a wrong secret. Only a wrong sealed
// login for the super user counts toward the login backoff, because only that sealed login can be
// built from a guessed password. Sending the same sealed login again does not count again.
//
// If ok is false, the sealed login matched no stored credential. The caller may then wait for its
// replica to catch up on user changes, and open the sealed login again. ok is always true for the
// super user's name, because that wait would reveal a wrong guess without counting it.
func (d *Door) Unseal(sealedLogin string, cluster Cluster) (a Attempt, ok bool) {
	dot := strings.LastIndexByte(sealedLogin, '.')
	wrong := d.passwords.sumOf("sealed login", sealedLogin)
	a = Attempt{User: sealedLogin[:max(dot, 0)], Secret: wire.Secret(wrong[:])}
	// Ignore decoding errors: a partly decoded sealed login fails to decrypt below.
	sealed, _ := base64.RawURLEncoding.DecodeString(sealedLogin[dot+1:])
	record, _ := cluster.User(a.User)
	line, _ := d.super.read() // empty after an error
	verifiers := []string{record.Password}
	if password, super := strings.CutPrefix(line, a.User+":"); super {
		ok = true
		// Seal the expected sealed login and compare the two. Decrypting the client's sealed login
		// instead would leak the length of a forged secret through timing.
		if hmac.Equal([]byte(sealedLogin), []byte(seal(a.User, password, line))) {
			a.Secret = wire.Secret(password)
		}
	}
	for i := range record.Tokens {
		verifiers = append(verifiers, string(record.Tokens[i].Hash[:]))
	}
	for _, verifier := range verifiers {
		if aead := newAEAD(verifier); verifier != "" && len(sealed) > aead.NonceSize()+aead.Overhead() {
			if secret, err := aead.Open(nil, sealed[:aead.NonceSize()], sealed[aead.NonceSize():], []byte(a.User)); err == nil {
				a.Secret, ok = wire.Secret(secret), true
			}
		}
	}
	a.staleSeal = !ok
	return a, ok
}

func derive(key, purpose, input string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	h.Write([]byte("coxswain ticket " + purpose + "\x00" + input))
	return h.Sum(nil)
}

func newAEAD(key string) cipher.AEAD {
	block, _ := aes.NewCipher(derive(key, "cipher", "")) // the key has a valid length
	aead, _ := cipher.NewGCM(block)
	return aead
}
