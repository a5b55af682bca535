package tokentext

import (
	"crypto/rand"
	"encoding/base64"
	"regexp"
	"strings"
)

// randomPart matches 32 bytes in base64, or the base32 text that rotations used before 0.8.0.
var randomPart = regexp.MustCompile(`^([\w-]{43}|[A-Z2-7]{26,})$`)

// New returns a new token for user.
func New(user string) string {
	random := make([]byte, 32)
	rand.Read(random) // never fails: crypto/rand ends the process instead
	return user + ":" + base64.RawURLEncoding.EncodeToString(random)
}

// Matches reports whether secret has the form of a token for user. It does not authenticate it.
func Matches(user, secret string) bool {
	random, named := strings.CutPrefix(secret, user+":")
	return named && randomPart.MatchString(random)
}
