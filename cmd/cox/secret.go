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
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
)

// Passwords come from a prompt or a file, never from a command line, where other users of the machine and the history would see them.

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

// askSecret prompts for a secret without echoing it.
func (c *call) askSecret(prompt string) (client.Secret, error) { return c.shell.askSecret(prompt) }

// newProgram returns the program that follows "--", with an environment in which it reaches the same
// cluster.
func (c *call) newProgram() run.Program {
	return run.Program{Args: c.Program, Servers: c.shell.connectString(), TLS: c.shell.variables(), Out: c.out}
}
