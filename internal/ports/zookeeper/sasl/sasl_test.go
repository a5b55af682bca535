package sasl

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/sasl/kerberos"
	"github.com/coxswain-io/coxswain/internal/test/support/saslclient"
)

const sampleJAAS = `/* users */ Server {
	org.apache.zookeeper.server.auth.DigestLoginModule REQUIRED // comment
	user_bob = "a\"b//\101\\" "user_a@b"=plain;
};
Client { Module required user_other="${unused}"; };`

func TestJAASEncodings(t *testing.T) {
	utf16 := "\xff\xfe" + strings.Join(strings.Split(sampleJAAS, ""), "\x00") + "\x00"
	for _, text := range []string{sampleJAAS, "\ufeff" + strings.ReplaceAll(sampleJAAS, "\n", "\r\n"), utf16} {
		s, err := parseSecrets([]byte(text), Section{Name: "Server"})
		if err != nil || len(s.passwords) != 2 || s.passwords["bob"] != `a"b//A\` || s.passwords["a@b"] != "plain" {
			t.Errorf("%q: got %v, %v", text, s, err)
		}
	}
}

func TestJAASErrors(t *testing.T) {
	for text, want := range map[string]string{
		``: `no section "Server"`,
		"Server {\nM required user_a=\"secret\" };":  `line 2: expected an option or ";"`,
		`Server { M required user_a="secret; };`:     "straight double quotes",
		`Server { M required user_a=“secret”; };`:    "straight double quotes",
		`Server { M required user_a=""; };`:          "empty user name or password",
		`Server { M required user_a="${secret}"; };`: "system property",
		`Server { M user_a="secret"; };`:             "one of required",
		`Server { a.Krb5LoginModule required; };`:    "keyTab and principal",
		`Server {}; Server {};`:                      "unique section",
	} {
		_, err := parseSecrets([]byte(text), Section{Name: "Server"})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestDigestLogin(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(file, []byte(`Server { M required user_bob="café"; };`), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := NewServer(file, "Server", Mapping{})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ user, password, want string }{
		{"bob", "café", "bob"}, {"bob", "caf\xe9", "bob"}, {"bob", "cafe", ""}, {"unknown", "", ""},
	} {
		e, other := s.Begin(), s.Begin()
		challenge, _, err := e.Step(nil)
		if _, _, otherErr := other.Step(nil); err != nil || otherErr != nil {
			t.Fatal(err, otherErr)
		}
		response := saslclient.DigestResponse(challenge, test.user, test.password)
		if _, name, err := e.Step(response); name != test.want || (err == nil) != (name != "") {
			t.Errorf("%v: got %q, %v", test, name, err)
		}
		for _, replayed := range []*Exchange{e, other} {
			if _, _, err := replayed.Step(response); err == nil {
				t.Errorf("%v: replay accepted", test)
			}
		}
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Begin().Step(nil); !errors.Is(err, ErrUnavailable) {
		t.Errorf("missing JAAS file: got %v", err)
	}
}

func TestPrincipalMapping(t *testing.T) {
	for _, test := range []struct {
		principal, rules string
		noHost, noRealm  bool
		want             string
	}{
		{"app/h@HOME", "", false, false, "app/h@HOME"},
		{"app/h@HOME", "", true, false, "app@HOME"},
		{"app/h@HOME", "", false, true, "app/h"},
		{"app/h@HOME", "", true, true, "app"},
		{"app/h@AWAY", "", true, true, "app/h@AWAY"},
		{"app/h@AWAY", `RULE:[1:$1] RULE:[2:$1@$0](.*@AWAY)s/@.*// DEFAULT`, true, true, "app"},
		{"app@AWAY2", `RULE:[1:$1@$0](x|.*@AWAY)s/@.*//`, true, true, "app@AWAY2"},
		{"app@HOME", `RULE:[1:$1]s/(p)/$1x/`, true, false, "apxp@HOME"},
		{"app@HOME", `RULE:[1:$1]s/p/b/g`, true, true, "abb"},
		{"app@HOME", `RULE:[1:$1@x] DEFAULT`, true, true, "app@HOME"},
		{"a/b/c@HOME", "", true, true, ""},
	} {
		rules, err := ParseRules(test.rules)
		if err != nil {
			t.Fatal(err)
		}
		name, realm, _ := strings.Cut(test.principal, "@")
		m := Mapping{rules, test.noHost, test.noRealm}
		got, err := m.name(&kerberos.Principal{Components: strings.Split(name, "/"), Realm: realm, Local: realm == "HOME"})
		if got != test.want {
			t.Errorf("%+v: got %q, %v", test, got, err)
		}
	}
}

func FuzzJAAS(f *testing.F) {
	f.Add(sampleJAAS)
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := parseJAAS(text); err != nil && !strings.HasPrefix(err.Error(), "line ") {
			t.Errorf("error without a position: %v", err)
		}
	})
}

func FuzzDigest(f *testing.F) {
	f.Add(saslclient.DigestResponse([]byte(`nonce="n"`), "bob", "wrong"))
	f.Fuzz(func(t *testing.T, token []byte) {
		e := digestExchange{passwords: map[string]string{"bob": "secret"}, nonce: "n"}
		if _, name, err := e.step(token); err == nil {
			t.Errorf("authenticated %q without the password", name)
		}
	})
}

func FuzzRules(f *testing.F) {
	f.Add(`RULE:[2:$1@$0](.*@R)s/(a)@.*/$1/g DEFAULT`, "a/h")
	f.Fuzz(func(t *testing.T, text, principal string) {
		rules, err := ParseRules(text)
		if err != nil {
			return
		}
		name, err := (&Mapping{Rules: rules}).name(&kerberos.Principal{Components: strings.Split(principal, "/"), Realm: "R"})
		if _, realm, _ := strings.Cut(name, "@"); err == nil && realm != "R" {
			t.Errorf("%q lost its realm", name)
		}
	})
}
