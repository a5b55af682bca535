package login

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
)

// FuzzSuperUser: whatever the file has, it is one name and one password, or it is refused without a word of it.
func FuzzSuperUser(f *testing.F) {
	for _, s := range []string{"root:secret", "\ufeffroot:sec:ret\r\n", "root:\n", "secret", "a:b\nc:d", ":", "\x00"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, content string) {
		line, err := parseSuperUser(content)
		if err != nil {
			if line != "" || len(content) > 20 && strings.Contains(err.Error(), content) {
				t.Errorf("%q: %q, %v", content, line, err)
			}
			return
		}
		name, password, _ := strings.Cut(line, ":")
		if access.CheckName(name) != nil || password == "" || strings.ContainsAny(line, "\r\n") || !strings.Contains(content, line) {
			t.Errorf("%q was read as %q", content, line)
		}
	})
}

// FuzzHash: a password's hash that the cluster accepts can be computed, and one that cannot be read lets nobody in.
func FuzzHash(f *testing.F) {
	f.Add("$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$vk+JgWgZGbXHtEqPQPhzXbD+QxxkJR5Fq2AXLhDyYaY", "secret")
	f.Add("$argon2id$v=19$m=8,t=1,p=1$c2FsdA==$AAAAAAAAAAAAAAAAAAAAAA==", "")
	f.Fuzz(func(t *testing.T, phc, password string) {
		if _, err := access.ParseUser("alice", "password "+phc); err != nil {
			return
		}
		if k, err := parsePHC(phc); err == nil {
			k.memory, k.times = min(k.memory, 64), min(k.times, 2) // the rest is only time
			k.is(wire.Secret(password))
		}
	})
}

// FuzzCertificateSubject: whatever the subject of a certificate, it is one name in an access control list, or gives no identity.
func FuzzCertificateSubject(f *testing.F) {
	for _, name := range []pkix.Name{{CommonName: "alice"}, {CommonName: "x:r,user:root", Organization: []string{"a, b", "+c=\"d\""}}} {
		der, err := asn1.Marshal(name.ToRDNSequence())
		if err != nil {
			f.Fatal(err)
		}
		f.Add(der)
	}
	f.Fuzz(func(t *testing.T, subject []byte) {
		for _, id := range subjectIDs(&x509.Certificate{RawSubject: subject}) {
			list := access.List{{Perms: access.Read, ID: id}}
			if again, err := access.ParseList(list.String()); err != nil || !slices.Equal(again, list) {
				t.Errorf("%x is %q, which is read as %q, %v", subject, list, again, err)
			}
		}
	})
}
