package login

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math"
	"testing"

	"golang.org/x/crypto/argon2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
)

// BenchmarkLogin shows what a login costs: with a token, with a password that is known, and with one that has to be hashed at the usual
// cost.
func BenchmarkLogin(b *testing.B) {
	salt, b64 := make([]byte, 16), base64.RawStdEncoding.EncodeToString
	phc := "$argon2id$v=19$m=19456,t=2,p=1$" + b64(salt) + "$" + b64(argon2.IDKey([]byte("secret"), salt, 2, 19456, 1, 32))
	alice := access.UserRecord{Name: "alice", Password: phc, Tokens: []access.Token{{Name: "ci", Hash: sha256.Sum256([]byte("token")), EndMS: math.MaxInt64}}}
	cluster := Cluster{Required: true, User: func(name string) (access.UserRecord, bool) { return alice, name == "alice" }}
	for _, c := range []struct {
		name   string
		secret func(i int) wire.Secret
		code   wire.Code
	}{
		{"token", func(int) wire.Secret { return "token" }, wire.CodeOK},
		{"known", func(int) wire.Secret { return "secret" }, wire.CodeOK},
		{"hashed", func(i int) wire.Secret { return wire.Secret(fmt.Sprint("wrong", i)) }, wire.CodeAuthFailed},
	} {
		b.Run(c.name, func(b *testing.B) {
			d := newDoor(b, Config{})
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				_, err := d.Authenticate(Attempt{User: "alice", Secret: c.secret(i), Addr: home}, cluster)
				if codeOf(err) != c.code {
					b.Fatal(err)
				}
				if c.code != wire.CodeOK {
					d.passwords.forgive(d.passwords.visitor(Attempt{User: "alice", Addr: home}))
				}
			}
		})
	}
}
