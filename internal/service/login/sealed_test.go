package login

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
)

func withPasswordHash(hash string) Cluster {
	return Cluster{User: func(name string) (access.UserRecord, bool) {
		return access.UserRecord{Name: name, Password: hash}, true
	}}
}

func TestSealedLoginOpensAnywhereUntilPasswordChanges(t *testing.T) {
	sealedLogin := NewDoor(Config{}).Seal("a.b", "the password", withPasswordHash("old"))
	sealed, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(sealedLogin, "a.b."))
	if len(sealed) == 0 || strings.Contains(string(sealed), "the password") {
		t.Errorf("sealed login %q", sealedLogin)
	}
	other := NewDoor(Config{})
	if a, ok := other.Unseal(sealedLogin, withPasswordHash("old")); !ok || a.User != "a.b" || a.Secret != "the password" {
		t.Errorf("opened as %v, %t", a, ok)
	}
	if _, ok := other.Unseal(sealedLogin, withPasswordHash("new")); ok {
		t.Error("the sealed login outlives the password")
	}
}

func TestSealedLoginOfTokenNeedsItsHash(t *testing.T) {
	door, record := NewDoor(Config{}), access.UserRecord{Tokens: []access.Token{{Hash: sha256.Sum256([]byte("user:token"))}}}
	cluster := Cluster{User: func(string) (access.UserRecord, bool) { return record, true }}
	sealedLogin := door.Seal("user", "user:token", cluster)
	if a, _ := door.Unseal(sealedLogin, cluster); a.Secret != "user:token" {
		t.Error("the sealed login does not open")
	}
	if a, opened := door.Unseal(sealedLogin, withPasswordHash("")); opened || a.Secret == "" {
		t.Errorf("without the hash, opened is %t; the secret must be wrong rather than absent", opened)
	}
}

func TestRepeatedRevokedSealedLoginIsOneFailedLogin(t *testing.T) {
	door, cluster := NewDoor(Config{}), withPasswordHash("new")
	defer door.Close()
	sealedLogin := door.Seal("user", "the password", withPasswordHash("old"))
	for i := range 2 * freeFailures {
		a, _ := door.Unseal(sealedLogin, cluster)
		if _, err := door.Authenticate(a, cluster); !errors.Is(err, wire.CodeAuthFailed) {
			t.Fatalf("attempt %d: got %v, want AuthFailed", i, err)
		}
	}
}

func TestStaleSealedLoginsBypassLoginBackoff(t *testing.T) {
	door, cluster := NewDoor(Config{}), withPasswordHash("new")
	door.Close() // hashing a password now fails with Busy
	for i := range 2 * freeFailures {
		for _, sealedLogin := range []string{door.Seal("user", "secret", withPasswordHash(fmt.Sprint(i))), fmt.Sprint("issuedbyetcd.", i)} {
			a, _ := door.Unseal(sealedLogin, cluster)
			if _, err := door.Authenticate(a, cluster); !errors.Is(err, wire.CodeAuthFailed) {
				t.Fatalf("sealed login %s: got %v, want AuthFailed", sealedLogin, err)
			}
			if wait := door.passwords.mustWait(door.passwords.visitor(a)); wait > 0 {
				t.Fatalf("sealed login %s delays logins by %v", sealedLogin, wait)
			}
		}
	}
}

// Other names would otherwise allow guessing the super user's password without its backoff.
func TestSuperUserKeyOpensOnlyItsOwnSeal(t *testing.T) {
	const line = "root:the root password"
	file := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(file, []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	door := NewDoor(Config{SuperUserFile: file})
	for user, want := range map[string]bool{"root": true, "other": false} {
		a, _ := door.Unseal(seal(user, "the root password", line), withPasswordHash("hash"))
		if opened := a.Secret == "the root password"; opened != want {
			t.Errorf("%s: opened is %t", user, opened)
		}
	}
}

func FuzzUnseal(f *testing.F) {
	door, cluster := NewDoor(Config{}), withPasswordHash("hash")
	f.Add(door.Seal("user", "secret", cluster))
	f.Add("no dot")
	f.Fuzz(func(t *testing.T, sealedLogin string) {
		if a, ok := door.Unseal(sealedLogin, cluster); ok && (a.User != "user" || a.Secret != "secret") {
			t.Errorf("%q opens as %v", sealedLogin, a)
		}
	})
}
