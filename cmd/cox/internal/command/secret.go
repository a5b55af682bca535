package command

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
	"github.com/peterh/liner"
)

// Passwords come from a prompt or a file, never from a command line, where other users of the machine and the history would see them.

// variables returns the environment variables that let a program run by cox connect with the same
// TLS files, login and namespace.
func (s *shell) variables() []string {
	variables := slices.Concat(s.tlsVariables, s.Login.Variables)
	variables = append(variables, clientenv.AliasesFor(variables)...)
	if name := namespace.At(s.Root); name != "" {
		variables = append(variables, clientenv.AliasesFor([]string{namespaceVariable + "=" + string(name)})...)
	}
	if name := cmp.Or(string(s.Namespace), os.Getenv(namespaceVariable)); name != "" {
		if s.Root != access.NamespacePath(name) {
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
		return client.Secret{}, endpoint.ErrNoTerminal
	}
	defer release()
	text, err := state.PasswordPrompt(parse.Escape(prompt))
	switch {
	case errors.Is(err, liner.ErrPromptAborted), errors.Is(err, io.EOF):
		return client.Secret{}, errAborted
	case err != nil:
		return client.Secret{}, fmt.Errorf("%w: %w", endpoint.ErrNoTerminal, err)
	case text == "":
		return client.Secret{}, errors.New("the password is empty")
	}
	return client.NewSecret(text), nil
}

// AskSecret prompts for a secret without echoing it.
func (c *Call) AskSecret(prompt string) (client.Secret, error) { return c.shell.askSecret(prompt) }

// NewProgram returns the program that follows "--", with an environment in which it reaches the
// same cluster.
func (c *Call) NewProgram() run.Program {
	return run.Program{Args: c.Program, Servers: c.shell.connectString(), TLS: c.shell.variables(), Out: c.Out}
}
