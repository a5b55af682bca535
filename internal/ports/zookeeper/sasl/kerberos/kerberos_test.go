package kerberos

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

const service = "zookeeper/localhost"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newKeys(t testing.TB, password string) *keytab.Keytab {
	keys := keytab.New()
	for _, name := range []string{service, "http/localhost"} {
		if err := keys.AddEntry(name, "HOME", password, time.Now(), 1, aesTypes[1]); err != nil {
			t.Fatal(err)
		}
	}
	return keys
}

// clientTokens returns both tokens of app@AWAY, whose authenticator claims the realm HOME.
func clientTokens(t testing.TB, keys *keytab.Keytab, service string, ticketAge, clockOffset time.Duration) (first, last []byte) {
	name, start := types.NewPrincipalName(1, "app"), time.Now().UTC().Add(-ticketAge)
	end := start.Add(time.Hour)
	ticket, key, err := messages.NewTicket(name, "AWAY", types.NewPrincipalName(1, service), "HOME",
		types.NewKrbFlags(), keys, aesTypes[1], 1, start, start, end, end)
	if err != nil {
		t.Fatal(err)
	}
	authenticator := must(types.NewAuthenticator("HOME", name))
	authenticator.CTime, authenticator.Cusec = authenticator.CTime.Add(clockOffset), 0
	request := must(messages.NewAPReq(ticket, key, authenticator))
	choice := must(gssapi.NewInitiatorWrapToken([]byte("\x01\x00\x00\x00super"), key))
	return must(contextToken(requestPrefix, must(request.Marshal()))), must(choice.Marshal())
}

func logIn(k *Keytab, replays *ReplayCache, first, last []byte) (*Principal, error) {
	a := NewAcceptor(k, replays)
	if _, client, err := a.Step(first); err != nil {
		return client, err
	}
	_, client, err := a.Step(last)
	return client, err
}

func TestAcceptor(t *testing.T) {
	keys, replays := newKeys(t, "right"), new(ReplayCache)
	k := must(parseKeytab(must(keys.Marshal()), service))
	for range 3 { // with equal timestamps
		first, last := clientTokens(t, keys, service, 0, 0)
		if p, err := logIn(k, replays, first, last); err != nil || p.Components[0] != "app" || p.Realm != "AWAY" || p.Local {
			t.Fatalf("got %+v, %v", p, err)
		}
		if _, err := logIn(k, replays, first, last); !errors.Is(err, errReplay) {
			t.Errorf("replay: got %v", err)
		}
	}
	_, foreignLast := clientTokens(t, keys, service, 0, 0)
	for want, test := range map[string]struct {
		keys        *keytab.Keytab
		service     string
		age, offset time.Duration
	}{
		"TKT_EXPIRED":    {keys, service, 2 * time.Hour, 0},
		"TKT_NYV":        {keys, service, -time.Hour, 0},
		"SKEW":           {keys, service, 0, -time.Hour},
		"NOKEY":          {keys, "http/localhost", 0, 0},
		"integrity":      {newKeys(t, "wrong"), service, 0, 0},
		"wrong checksum": {keys, service, 0, 0},
	} {
		first, _ := clientTokens(t, test.keys, test.service, test.age, test.offset)
		if p, err := logIn(k, replays, first, foreignLast); p != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %+v, %v; want %s", p, err, want)
		}
	}
}

func TestAcceptorIgnoresKeyVersions(t *testing.T) {
	issuer := newKeys(t, "right")
	for _, version := range []uint8{0, 1, 7} {
		keys := newKeys(t, "wrong") // has the ticket's version
		if err := keys.AddEntry(service, "HOME", "right", time.Unix(0, 0), version, aesTypes[1]); err != nil {
			t.Fatal(err)
		}
		first, last := clientTokens(t, issuer, service, 0, 0)
		if _, err := logIn(must(parseKeytab(must(keys.Marshal()), service)), new(ReplayCache), first, last); err != nil {
			t.Errorf("version %d: %v", version, err)
		}
	}
}

func TestReplayCacheCoversWindow(t *testing.T) {
	var cache ReplayCache
	random, now, accepted := rand.New(rand.NewPCG(1, 1)), time.Unix(1, 0), map[byte]time.Time{}
	for range 10_000 {
		now = now.Add(time.Duration(random.IntN(60)) * time.Second)
		id := byte(random.IntN(40))
		err, age := cache.add([]byte{id}, now), now.Sub(accepted[id])
		if err == nil && age <= replayWindow || err != nil && age > 3*replayWindow {
			t.Fatalf("after %v: got %v", age, err)
		}
		if err == nil {
			accepted[id] = now
		}
	}
}

func FuzzAcceptor(f *testing.F) {
	keys := newKeys(f, "right")
	first, _ := clientTokens(f, keys, service, 0, 0)
	_, foreignLast := clientTokens(f, keys, service, 0, 0)
	f.Add(must(keys.Marshal()), first, foreignLast)
	f.Fuzz(func(t *testing.T, file, first, last []byte) {
		if k, err := parseKeytab(file, service); err == nil {
			if p, _ := logIn(k, new(ReplayCache), first, last); p != nil {
				t.Errorf("authenticated %+v without the session key", p)
			}
		}
	})
}

func TestKeytabIncludesOnlyItsKeys(t *testing.T) {
	k := &Keytab{*newKeys(t, "old")}
	if !k.Includes(&Keytab{*newKeys(t, "old")}) || k.Includes(&Keytab{*newKeys(t, "rotated")}) {
		t.Error("keys are not compared by value")
	}
}
