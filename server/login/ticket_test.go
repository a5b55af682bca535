package login

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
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

func TestTicketOpensAnywhereUntilPasswordChanges(t *testing.T) {
	ticket := NewDoor(Config{}).Ticket("a.b", "the password", withPasswordHash("old"))
	sealed, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(ticket, "a.b."))
	if len(sealed) == 0 || strings.Contains(string(sealed), "the password") {
		t.Errorf("ticket %q", ticket)
	}
	other := NewDoor(Config{})
	if a, ok := other.OpenTicket(ticket, withPasswordHash("old")); !ok || a.User != "a.b" || a.Secret != "the password" {
		t.Errorf("opened as %v, %t", a, ok)
	}
	if _, ok := other.OpenTicket(ticket, withPasswordHash("new")); ok {
		t.Error("the ticket outlives the password")
	}
}

func TestTicketOfTokenNeedsItsHash(t *testing.T) {
	door, record := NewDoor(Config{}), access.UserRecord{Tokens: []access.Token{{Hash: sha256.Sum256([]byte("user:token"))}}}
	cluster := Cluster{User: func(string) (access.UserRecord, bool) { return record, true }}
	ticket := door.Ticket("user", "user:token", cluster)
	if a, _ := door.OpenTicket(ticket, cluster); a.Secret != "user:token" {
		t.Error("the ticket does not open")
	}
	if a, opened := door.OpenTicket(ticket, withPasswordHash("")); opened || a.Secret == "" {
		t.Errorf("without the hash, opened is %t; the secret must be wrong rather than absent", opened)
	}
}

func TestRepeatedRevokedTicketIsOneFailedLogin(t *testing.T) {
	door, cluster := NewDoor(Config{}), withPasswordHash("new")
	defer door.Close()
	ticket := door.Ticket("user", "the password", withPasswordHash("old"))
	for i := range 2 * freeFailures {
		a, _ := door.OpenTicket(ticket, cluster)
		if _, err := door.Authenticate(a, cluster); !errors.Is(err, wire.CodeAuthFailed) {
			t.Fatalf("attempt %d: got %v, want AuthFailed", i, err)
		}
	}
}

func FuzzOpenTicket(f *testing.F) {
	door, cluster := NewDoor(Config{}), withPasswordHash("hash")
	f.Add(door.Ticket("user", "secret", cluster))
	f.Add("no dot")
	f.Fuzz(func(t *testing.T, ticket string) {
		if a, ok := door.OpenTicket(ticket, cluster); ok && (a.User != "user" || a.Secret != "secret") {
			t.Errorf("%q opens as %v", ticket, a)
		}
	})
}
