package login

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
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
