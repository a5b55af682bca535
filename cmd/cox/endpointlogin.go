package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// login holds the credentials that cox connects with.
type login struct {
	user                    string
	password, token         client.Secret
	passwordFile, tokenFile string
	doubt                   string   // describes a likely mistake in passwordFile, if any
	prefix                  string   // prefix of the options that set it: "--" or "--from-"
	insecure                bool     // a password may be sent in plaintext to another machine
	variables               []string // environment variables for programs that cox runs
}

// newLogin returns a login with the secret from passwordFile or tokenFile, either of which may be
// empty. Errors name the options with prefix.
func newLogin(prefix, user, passwordFile, tokenFile string) (login, error) {
	l := login{prefix: prefix, user: user, passwordFile: passwordFile, tokenFile: tokenFile}
	var fileVariables, userVariable string
	if prefix == "--" {
		fileVariables, userVariable = " (COX_PASSWORD_FILE and COX_TOKEN_FILE)", " (or COX_USER)"
	}
	if passwordFile != "" && tokenFile != "" {
		return l, &parse.UsageError{Text: fmt.Sprintf("%spassword-file and %stoken-file%s are mutually exclusive", prefix, prefix, fileVariables)}
	}
	if passwordFile != "" && user == "" {
		return l, &parse.UsageError{Text: fmt.Sprintf("%spassword-file needs %suser NAME%s", prefix, prefix, userVariable)}
	}
	var err error
	if passwordFile != "" {
		l.password, err = client.ReadSecret(passwordFile)
	} else if tokenFile != "" {
		l.token, err = client.ReadSecret(tokenFile)
	}
	if err != nil {
		return l, &parse.UsageError{Text: err.Error()}
	}
	// Read the file again to look for a likely mistake in the password. Do so only for a regular
	// file, because a pipe can be read only once.
	if info, err := os.Stat(passwordFile); err == nil && info.Mode().IsRegular() {
		content, _ := os.ReadFile(passwordFile) // errors are ignored: this is only for a hint
		l.doubt = usertext.PasswordDoubt(content)
	}
	if user != "" || tokenFile != "" {
		l.variables = []string{"COX_USER=" + user, "COX_PASSWORD_FILE=" + passwordFile, "COX_TOKEN_FILE=" + tokenFile}
	}
	return l, nil
}

// askPassword gets the user's password from ask, unless there is already a password, token or
// client certificate.
func (e *endpoint) askPassword(ask func(prompt string) (client.Secret, error)) error {
	l := &e.login
	if l.user == "" || !l.password.IsZero() || !l.token.IsZero() || e.tls != nil && len(e.tls.Certificates) > 0 {
		return nil
	}
	var err error
	if l.password, err = ask("password of " + l.user + ": "); errors.Is(err, errNoTerminal) {
		return &parse.UsageError{Text: fmt.Sprintf("user %s: %v: name a file with %spassword-file or %stoken-file", l.user, err, l.prefix, l.prefix)}
	}
	return err
}

// errNoTerminal reports that there is no terminal on which to prompt for a password.
var errNoTerminal = errors.New("cannot prompt for a password without a terminal")
