package clientenv

import (
	"cmp"
	"os"
	"strings"
)

// The two spellings of a variable, as in COX_USER and COXSWAIN_USER.
const prefix, aliasPrefix = "COX_", "COXSWAIN_"

// Credentials holds a user name and the names of a client's credential files.
type Credentials struct {
	CA, Cert, Key                 string
	User, PasswordFile, TokenFile string
}

// ReadCredentials returns the credentials in the environment.
func ReadCredentials() Credentials { return readCredentials(prefix).WithAliases() }

func readCredentials(prefix string) Credentials {
	get := func(name string) string { return os.Getenv(prefix + name) }
	return Credentials{get("CA"), get("CERT"), get("KEY"), get("USER"), get("PASSWORD_FILE"), get("TOKEN_FILE")}
}

// WithAliases fills in what c lacks from the COXSWAIN_ variables. Those may describe another
// identity, so it adds nothing to a complete login, and never combines two certificates or users.
func (c Credentials) WithAliases() Credentials {
	alias := readCredentials(aliasPrefix)
	agree := func(a, b string) bool { return a == "" || b == "" || a == b }
	c.CA = cmp.Or(c.CA, alias.CA)
	if agree(c.Cert, alias.Cert) {
		c.Cert, c.Key = cmp.Or(c.Cert, alias.Cert), cmp.Or(c.Key, alias.Key)
	}
	if c.User != "" && c.User != alias.User {
		alias.TokenFile = "" // a token without a user is a complete login of its own
	}
	if c.TokenFile == "" && agree(c.User, alias.User) {
		c.User = cmp.Or(c.User, alias.User)
		if c.PasswordFile == "" {
			c.PasswordFile, c.TokenFile = alias.PasswordFile, alias.TokenFile
		}
	}
	return c
}

// AliasesFor returns the entries that make a child process's inherited COXSWAIN_ variables agree
// with the COX_ entries that it is given, which they would override in Python and TypeScript. An
// unset variable stays unset, so that a script can still change a setting by its COX_ name.
func AliasesFor(entries []string) (aliases []string) {
	for _, entry := range entries {
		alias := aliasPrefix + strings.TrimPrefix(entry, prefix)
		if name, _, _ := strings.Cut(alias, "="); os.Getenv(name) != "" {
			aliases = append(aliases, alias)
		}
	}
	return aliases
}
