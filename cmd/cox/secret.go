package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/peterh/liner"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// Passwords come from a prompt or a file, never from a command line, where other users of the machine and the history would see them.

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

// variables returns the environment variables that let a program run by cox connect with the same
// TLS files, login and namespace.
func (s *shell) variables() []string {
	variables := slices.Concat(s.tlsVariables, s.login.variables)
	if name := cmp.Or(string(s.namespace), os.Getenv(namespaceVariable)); name != "" {
		if s.root != access.NamespacePath(name) {
			// Clear the namespace, which would conflict with the chroot in COXSWAIN_SERVERS.
			name = ""
		}
		variables = append(variables, namespaceVariable+"="+name)
	}
	if s.shared != nil {
		// Hide the session file from the program, because cox keeps it locked while the program
		// runs.
		variables = append(variables, "COX_SESSION_FILE=")
	}
	return variables
}

// askPassword prompts for the user's password, unless there is already a password, token or client
// certificate.
func (s *shell) askPassword() error {
	l := &s.login
	if l.user == "" || !l.password.IsZero() || !l.token.IsZero() || s.tls != nil && len(s.tls.Certificates) > 0 {
		return nil
	}
	var err error
	if l.password, err = s.askSecret("password of " + l.user + ": "); errors.Is(err, errNoTerminal) {
		return &parse.UsageError{Text: fmt.Sprintf("user %s: %v: name a file with %spassword-file or %stoken-file", l.user, err, l.prefix, l.prefix)}
	}
	return err
}

// errNoTerminal reports that there is no terminal on which to prompt for a password.
var errNoTerminal = errors.New("cannot prompt for a password without a terminal")

// askSecret prompts for a secret without echoing it.
func (s *shell) askSecret(prompt string) (client.Secret, error) {
	state, release := s.promptTerminal()
	if state == nil {
		return client.Secret{}, errNoTerminal
	}
	defer release()
	text, err := state.PasswordPrompt(parse.Escape(prompt))
	switch {
	case errors.Is(err, liner.ErrPromptAborted), errors.Is(err, io.EOF):
		return client.Secret{}, errAborted
	case err != nil:
		return client.Secret{}, fmt.Errorf("%w: %w", errNoTerminal, err)
	case text == "":
		return client.Secret{}, errors.New("the password is empty")
	}
	return client.NewSecret(text), nil
}

// newPassword returns a user's new password. It reads --new-password-file or prompts twice.
func (c *call) newPassword(user string) (client.Secret, error) {
	if file, ok := c.Values[newPasswordOption.Long]; ok {
		return client.ReadSecret(file)
	}
	first, err := c.shell.askSecret("new password of " + user + ": ")
	if errors.Is(err, errNoTerminal) {
		return first, c.Misuse("%v: name a file with --new-password-file", err)
	}
	if err != nil {
		return first, err
	}
	second, err := c.shell.askSecret("the same again: ")
	if err == nil && first != second {
		err = errors.New("the passwords do not match; nothing was changed")
	}
	return first, err
}
