package access

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// Credential returns the [Identity].Credential of a login with this token.
func (t Token) Credential() string { return credential(t.Hash[:]) }

// PasswordCredential returns the [Identity].Credential of a login with the current password.
func (u UserRecord) PasswordCredential() string { return credential([]byte(u.Password)) }

// HasCredential reports whether the password or token that id identifies is still in the record. It
// ignores token expiry, because replicas' clocks could disagree about it.
func (u UserRecord) HasCredential(id string) bool {
	return u.Password != "" && id == u.PasswordCredential() ||
		slices.ContainsFunc(u.Tokens, func(t Token) bool { return id == t.Credential() })
}

func credential(storedHash []byte) string {
	sum := sha256.Sum256(storedHash)
	return hex.EncodeToString(sum[:8])
}
