package endpoint

import (
	"errors"
	"fmt"
	"os"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
)

// Login holds the credentials that cox connects with.
type Login struct {
	User                    string
	password, Token         client.Secret
	PasswordFile, TokenFile string
	Doubt                   string   // describes a likely mistake in PasswordFile, if any
	prefix                  string   // prefix of the options that set it: "--" or "--from-"
	Insecure                bool     // a password may be sent in plaintext to another machine
	Variables               []string // environment variables for programs that cox runs
}

// NewLogin returns a login with the secret from passwordFile or tokenFile, either of which may be
// empty. Errors name the options with prefix.
func NewLogin(prefix, user, passwordFile, tokenFile string) (Login, error) {
	l := Login{prefix: prefix, User: user, PasswordFile: passwordFile, TokenFile: tokenFile}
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
		l.Token, err = client.ReadSecret(tokenFile)
	}
	if err != nil {
		return l, &parse.UsageError{Text: err.Error()}
	}
	// Read the file again to look for a likely mistake in the password. Do so only for a regular
	// file, because a pipe can be read only once.
	if info, err := os.Stat(passwordFile); err == nil && info.Mode().IsRegular() {
		content, _ := wholefile.Read(passwordFile) // errors are ignored: this is only for a hint
		l.Doubt = usertext.PasswordDoubt(content)
	}
	if user != "" || tokenFile != "" {
		l.Variables = []string{"COX_USER=" + user, "COX_PASSWORD_FILE=" + passwordFile, "COX_TOKEN_FILE=" + tokenFile}
	}
	return l, nil
}

// AskPassword gets the user's password from ask, unless there is already a password, token or
// client certificate.
func (e *Endpoint) AskPassword(ask func(prompt string) (client.Secret, error)) error {
	l := &e.Login
	if l.User == "" || !l.password.IsZero() || !l.Token.IsZero() || e.TLS != nil && len(e.TLS.Certificates) > 0 {
		return nil
	}
	var err error
	if l.password, err = ask("password of " + l.User + ": "); errors.Is(err, ErrNoTerminal) {
		return &parse.UsageError{Text: fmt.Sprintf("user %s: %v: name a file with %spassword-file or %stoken-file", l.User, err, l.prefix, l.prefix)}
	}
	return err
}

// ErrNoTerminal reports that there is no terminal on which to prompt for a password.
var ErrNoTerminal = errors.New("cannot prompt for a password without a terminal")
