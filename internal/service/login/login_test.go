package login

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/crypto/argon2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
)

var home = netip.MustParseAddr("127.0.0.1")

// phcOf returns the hash of a password, cheap to compute.
func phcOf(password string) string {
	salt := []byte("salt of this test")
	b64 := base64.RawStdEncoding.EncodeToString
	return "$argon2id$v=19$m=8,t=1,p=1$" + b64(salt) + "$" + b64(argon2.IDKey([]byte(password), salt, 1, 8, 1, 32))
}

// town is a cluster of this test. Its users can change while clients log in.
type town struct {
	required bool
	mu       sync.Mutex
	users    map[string]access.UserRecord
}

func (c *town) cluster() Cluster {
	return Cluster{Required: c.required, User: func(name string) (access.UserRecord, bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		u, ok := c.users[name]
		return u, ok
	}}
}

func newTown(required bool) *town {
	return &town{required: required, users: map[string]access.UserRecord{
		"alice": {Name: "alice", Password: phcOf("secret"), Tokens: []access.Token{
			{Name: "ci", Hash: sha256.Sum256([]byte("token")), EndMS: time.UnixMilli(1000).UnixMilli()},
			{Name: "old", Hash: sha256.Sum256([]byte("stale")), EndMS: 1},
		}},
		"carol": {Name: "carol"},
	}}
}

// clock is a time that the test sets.
type clock struct{ ms atomic.Int64 }

func (c *clock) now() time.Time { return time.UnixMilli(c.ms.Load()) }

func newDoor(t testing.TB, c Config) *Door {
	t.Helper()
	d := NewDoor(c)
	t.Cleanup(d.Close)
	return d
}

func codeOf(err error) wire.Code {
	var r *wire.Refusal
	if errors.As(err, &r) {
		return r.Code
	}
	return wire.CodeOK
}

func TestWhoIsLetIn(t *testing.T) {
	now := new(clock)
	now.ms.Store(500)
	for _, c := range []struct {
		user     string
		secret   wire.Secret
		required bool
		want     string // the user, or a part of the refusal
		ok       bool
	}{
		{"", "", false, "", true},
		{"", "", true, "requires a login", false},
		{"alice", "secret", true, "alice", true},
		{"alice", "token", true, "alice", true},
		{"alice", "stale", false, `token "old" of user "alice" expired at 1970-01-01`, false},
		{"alice", "Secret", false, "unknown, or the password or token is wrong", false},
		{"carol", "secret", false, "unknown, or the password or token is wrong", false},
		{"nobody", "secret", false, "unknown, or the password or token is wrong", false},
		{"alice", "", false, "needs a password, a token or a client certificate", false},
		{"", "secret", false, "requires a user name", false},
		{"a/b", "secret", false, "requires a user name", false},
	} {
		d := newDoor(t, Config{Now: now.now})
		who, err := d.Authenticate(Attempt{User: c.user, Secret: c.secret, Addr: home}, newTown(c.required).cluster())
		switch {
		case c.ok && (err != nil || who.User != c.want || who.Super || len(who.IDs) != 1 || who.IDs[0] != (access.ID{Scheme: access.IP, Name: "127.0.0.1"})):
			t.Errorf("%q with %q: %+v, %v", c.user, string(c.secret), who, err)
		case !c.ok && (codeOf(err) != wire.CodeAuthFailed || !strings.Contains(err.Error(), c.want) || who.User != "" || who.IDs != nil):
			t.Errorf("%q with %q: %+v, %v; want %s", c.user, string(c.secret), who, err, c.want)
		}
	}
}

func TestTheSuperUserIsAsInItsFile(t *testing.T) {
	var log bytes.Buffer
	file := filepath.Join(t.TempDir(), "super")
	d := newDoor(t, Config{SuperUserFile: file, Log: zerolog.New(&log)})
	if !strings.Contains(log.String(), "does not exist") {
		t.Errorf("the log has %s", log.String())
	}
	for _, c := range []struct {
		content string
		mode    os.FileMode
		secret  wire.Secret
		ok      bool
		says    string
	}{
		{"", 0, "first", false, ""}, // it was said at the start
		{"root:first", 0o600, "first", true, "can log in as an administrator"},
		{"\ufeffroot:sec:ond \r\n", 0o600, "sec:ond ", true, ""},
		{"root:sec:ond \r\n", 0o600, "first", false, ""},
		{"root:third\n\n", 0o400, "third", true, ""},
		{"root:third\n", 0o640, "third", os.Geteuid() == 0, ""}, // Kubernetes gives it to a server that is not root
		{"root:third\n", 0o660, "third", false, "chmod 600"},
		{"root:third\n", 0o604, "third", false, "chmod 600"},
		{"root:third\n", 0o600, "third", true, ""},
		{"root:\n", 0o600, "x", false, "NAME:PASSWORD"},
		{"third\n", 0o600, "third", false, ""},
		{"root:third\nalice:third", 0o600, "third", false, "one line"},
		{"ro ot:third", 0o600, "third", false, "letters, digits"},
		{"", 0, "third", false, "does not exist"},
	} {
		log.Reset()
		os.Remove(file)
		if c.mode != 0 {
			if err := errors.Join(os.WriteFile(file, []byte(c.content), 0o600), os.Chmod(file, c.mode)); err != nil {
				t.Fatal(err)
			}
		}
		who, err := d.Authenticate(Attempt{User: "root", Secret: c.secret, Addr: home}, newTown(true).cluster())
		if c.ok != (err == nil && who.User == "root" && who.Super) {
			t.Errorf("%q, mode %o, with %q: %+v, %v", c.content, c.mode, string(c.secret), who, err)
		}
		if !strings.Contains(log.String(), c.says) || strings.Contains(log.String(), "third") {
			t.Errorf("%q, mode %o: the log has %s", c.content, c.mode, log.String())
		}
	}
}

func TestFailuresHaveToWait(t *testing.T) {
	now := new(clock)
	d, town := newDoor(t, Config{Now: now.now}), newTown(true)
	try := func(user, secret string, from netip.Addr) wire.Code {
		_, err := d.Authenticate(Attempt{User: user, Secret: wire.Secret(secret), Addr: from}, town.cluster())
		return codeOf(err)
	}
	for _, user := range []string{"alice", "nobody"} { // who does not exist is treated alike
		for i := range freeFailures + 1 {
			if got := try(user, fmt.Sprint("wrong", i), home); got != wire.CodeAuthFailed {
				t.Fatalf("%s, attempt %d: %v", user, i, got)
			}
		}
		if got := try(user, "secret", home); got != wire.CodeBusy {
			t.Errorf("%s may try again at once: %v", user, got)
		}
	}
	if got := try("alice", "secret", netip.MustParseAddr("127.0.0.2")); got != wire.CodeOK {
		t.Errorf("alice cannot log in from another address: %v", got)
	}
	now.ms.Add(firstWait.Milliseconds())
	if got := try("alice", "wrong again", home); got != wire.CodeAuthFailed {
		t.Errorf("after the wait: %v", got)
	}
	now.ms.Add(firstWait.Milliseconds())
	if got := try("alice", "secret", home); got != wire.CodeBusy {
		t.Errorf("the second wait is not longer: %v", got)
	}
	now.ms.Add(firstWait.Milliseconds())
	for range 2 * freeFailures {
		if got := try("alice", "secret", home); got != wire.CodeOK {
			t.Errorf("the right password after the wait: %v", got)
		}
	}
}

func TestRevokedTokensDelayNothing(t *testing.T) {
	d, town := newDoor(t, Config{Now: new(clock).now}), newTown(true)
	expect := func(secret string, want wire.Code) {
		t.Helper()
		_, err := d.Authenticate(Attempt{User: "alice", Secret: wire.Secret(secret), Addr: home}, town.cluster())
		if got := codeOf(err); got != want {
			t.Fatalf("%s: got %v, want %v", secret, got, want)
		}
	}
	revoked := func(i int) string { return fmt.Sprintf("alice:%042dA", i) }
	for i := range 2 * freeFailures {
		expect(revoked(i), wire.CodeAuthFailed)
		expect("alice:"+rand.Text(), wire.CodeAuthFailed)
	}
	if hashed := len(d.passwords.wrong); hashed > freeFailures+1 {
		t.Errorf("%d tokens were tried as passwords", hashed)
	}
	expect("secret", wire.CodeOK)
	for i := range freeFailures + 1 {
		expect(fmt.Sprint("alice:wrong", i), wire.CodeAuthFailed)
	}
	expect(revoked(100), wire.CodeAuthFailed)
	expect("secret", wire.CodeBusy)
}

func TestRememberedFailuresAreBounded(t *testing.T) {
	now := new(clock)
	var s slowdown
	s.init(now.now)
	for i := range slowedMax + 100 {
		s.failed(sum{byte(i), byte(i >> 8), byte(i >> 16)})
	}
	if len(s.entries) != slowedMax || s.oldest.Len() != slowedMax {
		t.Errorf("%d and %d failures are kept, the limit is %d", len(s.entries), s.oldest.Len(), slowedMax)
	}
}

// A changed password holds at once, also for those who had logged in before.
func TestAKnownPasswordIsNotHashedAgain(t *testing.T) {
	d, town := newDoor(t, Config{}), newTown(true)
	try := func(secret wire.Secret) wire.Code {
		_, err := d.Authenticate(Attempt{User: "alice", Secret: secret, Addr: home}, town.cluster())
		return codeOf(err)
	}
	if got := try("secret"); got != wire.CodeOK {
		t.Fatal(got)
	}
	d.passwords.turn <- struct{}{} // nothing can be hashed
	for range 500 {
		if got := try("secret"); got != wire.CodeOK {
			t.Fatal(got)
		}
	}
	<-d.passwords.turn
	town.mu.Lock()
	town.users["alice"] = access.UserRecord{Name: "alice", Password: phcOf("new")}
	town.mu.Unlock()
	if old, fresh := try("secret"), try("new"); old != wire.CodeAuthFailed || fresh != wire.CodeOK {
		t.Errorf("after the change the old password gives %v, the new one %v", old, fresh)
	}
	town.mu.Lock()
	delete(town.users, "alice")
	town.mu.Unlock()
	if got := try("new"); got != wire.CodeAuthFailed {
		t.Errorf("after the user was deleted: %v", got)
	}
}

// Many sessions of a user come at once to a server that has never seen its password: it is hashed once, and nobody is turned away.
func TestManySessionsOfAUserWaitForOneHash(t *testing.T) {
	d, town := newDoor(t, Config{}), newTown(true)
	var all sync.WaitGroup
	var failed atomic.Int64
	for range 20 * queueMax {
		all.Go(func() {
			if _, err := d.Authenticate(Attempt{User: "alice", Secret: "secret", Addr: home}, town.cluster()); err != nil {
				failed.Add(1)
			}
		})
	}
	all.Wait()
	if n := failed.Load(); n > 0 {
		t.Errorf("%d sessions were turned away", n)
	}
}

func TestTheQueueIsBounded(t *testing.T) {
	d, town := newDoor(t, Config{}), newTown(true)
	d.passwords.turn <- struct{}{} // nothing can be hashed
	try := func(i int) wire.Code {
		_, err := d.Authenticate(Attempt{User: fmt.Sprint("user", i), Secret: "x", Addr: home}, town.cluster())
		return codeOf(err)
	}
	var all sync.WaitGroup
	answers := make(chan wire.Code, queueMax+1)
	for i := range queueMax + 1 {
		all.Go(func() { answers <- try(i) })
	}
	if got := <-answers; got != wire.CodeBusy {
		t.Errorf("one too many: %v", got)
	}
	d.Close() // ends the waiting of the others
	all.Wait()
	<-d.passwords.turn
	if got := try(0); got != wire.CodeBusy {
		t.Errorf("after Close: %v", got)
	}
}
