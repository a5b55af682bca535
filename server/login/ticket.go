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

// A ticket is a login that a client presents with each request, to any server. It holds the secret,
// encrypted with a key derived from the user's stored password hash. A ticket thus does not reveal
// the password, the hash in a backup is not enough to make one, and servers keep no state for it.

// Ticket returns the ticket for a user and secret that have passed [Door.Authenticate].
func (d *Door) Ticket(user string, secret wire.Secret, cluster Cluster) string {
	key := d.ticketKey(user, cluster)
	aead := newAEAD(key)
	// A nonce derived from the secret makes repeated logins yield the same ticket.
	nonce := derive(key, "nonce", string(secret))[:aead.NonceSize()]
	return user + "." + base64.RawURLEncoding.EncodeToString(aead.Seal(nonce, nonce, []byte(secret), []byte(user)))
}

// OpenTicket returns the credentials in a ticket, which must still be authenticated. It returns
// false if the ticket is malformed or the user's password has changed.
func (d *Door) OpenTicket(ticket string, cluster Cluster) (Attempt, bool) {
	dot := strings.LastIndexByte(ticket, '.')
	user := ticket[:max(dot, 0)]
	aead := newAEAD(d.ticketKey(user, cluster))
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(ticket[dot+1:])
	if err != nil || len(sealed) < aead.NonceSize() {
		return Attempt{}, false
	}
	secret, err := aead.Open(nil, sealed[:aead.NonceSize()], sealed[aead.NonceSize():], []byte(user))
	return Attempt{User: user, Secret: wire.Secret(secret)}, err == nil && len(secret) > 0
}

func (d *Door) ticketKey(user string, cluster Cluster) []byte {
	record, known := cluster.User(user)
	if line, err := d.super.read(); !known && err == nil && strings.HasPrefix(line, user+":") {
		record.Password = line
	}
	return derive([]byte(record.Password), "key", user)
}

func derive(key []byte, purpose, input string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte("coxswain ticket " + purpose + "\x00" + input))
	return h.Sum(nil)
}

func newAEAD(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(derive(key, "cipher", "")) // the key has a valid length
	aead, _ := cipher.NewGCM(block)
	return aead
}
