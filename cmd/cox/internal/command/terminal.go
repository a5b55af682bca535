package command

import (
	"os"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/paste"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/peterh/liner"
)

// terminal wraps the liner line editor so that control characters in pasted text are preserved.
type terminal struct {
	*liner.State
	relay *paste.Relay // nil if bracketed paste is unavailable
}

func newTerminal() *terminal {
	giveColumns()
	t := &terminal{}
	if liner.TerminalSupported() && render.IsTerminal(os.Stdout) {
		// If this fails, continue without a relay. Tabs inside quotes are still preserved.
		t.relay, _ = paste.NewRelay()
	}
	if t.relay != nil {
		// liner has no option for its input, and reads from whatever os.Stdin is when the editor is
		// created. Point os.Stdin at the relay until then.
		stdin := os.Stdin
		os.Stdin = t.relay.Input
		defer func() { os.Stdin = stdin }()
	}
	t.State = liner.NewLiner()
	t.SetCtrlCAborts(true)
	return t
}

// promptTerminal returns the terminal on which a command can prompt, or nil if there is none.
func (s *shell) promptTerminal() (t *terminal, release func()) {
	if editor, ok := s.lines.(*lineEditor); ok {
		return editor.state, func() {}
	}
	if !render.IsTerminal(s.in) || !s.out.Terminal {
		return nil, nil
	}
	t = newTerminal()
	return t, func() { t.Close() }
}

func (t *terminal) Prompt(prompt string) (string, error) { return t.read(t.State.Prompt, prompt) }

func (t *terminal) PasswordPrompt(prompt string) (string, error) {
	return t.read(t.State.PasswordPrompt, prompt)
}

func (t *terminal) read(ask func(string) (string, error), prompt string) (string, error) {
	if t.relay != nil {
		stop := t.relay.Start()
		defer stop()
	}
	line, err := ask(prompt)
	return paste.Decode(line), err
}

func (t *terminal) AppendHistory(line string) { t.State.AppendHistory(paste.Encode(line)) }

// suspendPaste switches bracketed paste off until the next prompt.
func (t *terminal) suspendPaste() {
	if t.relay != nil {
		t.relay.Restore()
	}
}

func (t *terminal) Close() error {
	t.suspendPaste()
	return t.State.Close()
}
