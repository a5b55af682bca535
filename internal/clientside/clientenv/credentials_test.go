package clientenv

import "testing"

func TestAliasesCompleteOnlyOneIdentity(t *testing.T) {
	for _, name := range []string{"CA", "CERT", "KEY", "USER", "PASSWORD_FILE"} {
		t.Setenv(aliasPrefix+name, "alias")
	}
	t.Setenv(aliasPrefix+"TOKEN_FILE", "")
	const a = "alias"
	for given, want := range map[Credentials]Credentials{
		{}:                       {a, a, a, a, a, ""},
		{CA: "own", Cert: "own"}: {"own", "own", "", a, a, ""},
		{Cert: a, User: a}:       {a, a, a, a, a, ""},
		{User: "own"}:            {a, a, a, "own", "", ""},
		{PasswordFile: "own"}:    {a, a, a, a, "own", ""},
		{TokenFile: "own"}:       {a, a, a, "", "", "own"},
	} {
		if got := given.WithAliases(); got != want {
			t.Errorf("%+v: got %+v, want %+v", given, got, want)
		}
	}
}

func TestAliasTokenIsNotGivenToAnotherUser(t *testing.T) {
	for _, name := range []string{"CA", "CERT", "KEY", "PASSWORD_FILE"} {
		t.Setenv(aliasPrefix+name, "")
	}
	t.Setenv(aliasPrefix+"TOKEN_FILE", "token")
	for _, test := range []struct{ user, aliasUser, want string }{
		{"root", "", ""}, {"root", "alice", ""}, {"alice", "alice", "token"}, {"", "alice", "token"}, {"", "", "token"},
	} {
		t.Setenv(aliasPrefix+"USER", test.aliasUser)
		if got := (Credentials{User: test.user}).WithAliases(); got.TokenFile != test.want {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}
