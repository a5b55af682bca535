package login

import (
	"crypto/x509"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
)

func TestProofLapses(t *testing.T) {
	now := new(clock)
	d, town := newDoor(t, Config{Now: now.now}), newTown(true)
	certificate := &x509.Certificate{NotAfter: time.UnixMilli(2000)}
	certificate.Subject.CommonName = "carol"
	for _, c := range []struct {
		name    string
		attempt Attempt
		lapse   func()
	}{
		{"token expiry", Attempt{User: "alice", Secret: "token"}, func() { now.ms.Store(1000) }},
		{"certificate expiry", Attempt{Certificate: certificate}, func() { now.ms.Store(2001) }},
		{"password change", Attempt{User: "alice", Secret: "secret"}, func() { town.users["alice"] = access.UserRecord{Password: phcOf("new")} }},
	} {
		proof, err := d.Authenticate(c.attempt, town.cluster())
		if err := errors.Join(err, d.Verify(&proof, town.cluster())); err != nil {
			t.Fatalf("before %s: %v", c.name, err)
		}
		c.lapse()
		if err := d.Verify(&proof, town.cluster()); codeOf(err) != wire.CodeAuthFailed {
			t.Errorf("after %s: %v", c.name, err)
		}
	}
}

func TestBackoffSparesValidCredentials(t *testing.T) {
	d, town := newDoor(t, Config{Now: new(clock).now}), newTown(true)
	try := func(secret string, want wire.Code) {
		t.Helper()
		if _, err := d.Authenticate(Attempt{User: "alice", Secret: wire.Secret(secret), Addr: home}, town.cluster()); codeOf(err) != want {
			t.Fatalf("%s: %v, want %v", secret, err, want)
		}
	}
	for range 4 * freeFailures {
		try("old password", wire.CodeAuthFailed)
		try("old token", wire.CodeAuthFailed)
	}
	try("secret", wire.CodeOK)
	for i := range freeFailures + 1 {
		try(fmt.Sprint("guess", i), wire.CodeAuthFailed)
	}
	try("token", wire.CodeOK)
	try("another guess", wire.CodeBusy)
}

func TestSuperUserFileAsEditorsSaveIt(t *testing.T) {
	for _, content := range []string{"r:p\n  \n", "\r\nr:p\r\n", "\xff\xfer\x00:\x00p\x00\r\x00\n\x00"} {
		if line, err := parseSuperUser(content); line != "r:p" || err != nil {
			t.Errorf("%q: %q, %v", content, line, err)
		}
	}
}
