package command

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/network/reach"
)

// A Call is one execution of a command.
type Call struct {
	parse.Command
	verb    *Verb
	Words   []parse.Word // the operations of a transaction
	Timeout time.Duration
	Limited bool // the user set --timeout
	// Ctx is canceled by Ctrl-C. It also expires after the timeout, unless Verb.TimeoutPerRequest
	// is set.
	Ctx context.Context

	shell *shell
	Out   *render.Output

	mirrorsChecked bool // warnOfMirroredAccess has run

	incomplete error // fails the command after it has finished; see [Call.MarkIncomplete]

	stale    *client.Client // client for --level stale; created on demand
	upToDate time.Time      // the stale read was current as of this time; zero if unknown
}

// newCall parses the words that follow a command's name.
func (s *shell) newCall(v *Verb, words []parse.Word) (*Call, error) {
	switch {
	case v.InSession && s.mode == oneShot:
		return nil, &parse.UsageError{Text: v.Name + " is available only in the shell and in scripts"}
	case v.atPrompt && s.mode != interactive:
		return nil, &parse.UsageError{Text: v.Name + " is available only in the interactive shell"}
	}
	var operations []parse.Word
	if v.Operations {
		words, operations = leadingOptions(words)
	}
	command, err := v.Parse(words)
	if err != nil {
		return nil, err
	}
	if v.Run == nil {
		return nil, v.Misuse("%s needs a subcommand: %s", v.Name, parse.Enumerate(v.subcommandNames(), "or"))
	}
	c := &Call{Command: command, verb: v, Words: operations, Timeout: s.timeout, shell: s, Out: s.out}
	if s.stale && c.readOnly() {
		c.SetStale()
	} else if s.stale {
		c.ReadStale()
	}
	timeoutText := s.timeoutText
	if text, ok := c.Values[parse.Timeout.Long]; ok {
		timeoutText = text
		if c.Timeout, err = parse.Duration(text); err != nil {
			err = c.Misuse("--timeout: %v", err)
		}
	}
	c.Limited = timeoutText != ""
	s.bareTimeout = ""
	if parse.HasNoUnit(timeoutText) {
		s.bareTimeout = timeoutText
	}
	if c.Has(parse.JSON.Long) {
		c.Out = s.out.WithJSON()
	}
	return c, err
}

// leadingOptions splits words into the leading options and the rest.
func leadingOptions(words []parse.Word) (options, rest []parse.Word) {
	n := 0
	for n < len(words) && words[n].Bare && strings.HasPrefix(words[n].Text, "-") {
		if words[n].Text == "--"+parse.Timeout.Long && n+1 < len(words) {
			n++
		}
		n++
	}
	return words[:n], words[n:]
}

// run executes the command.
func (c *Call) run(ctx context.Context) error {
	c.Ctx = ctx
	if c.Limited {
		c.shell.watches.Deadline = time.Now().Add(c.Timeout)
	} else if c.shell.client == nil && !c.verb.offline {
		// The resolver's wait for a silent name server would use up the default timeout.
		reach.AwaitNames(ctx, c.shell.Servers...)
	}
	if !c.verb.TimeoutPerRequest {
		var cancel context.CancelFunc
		c.Ctx, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}
	if editor, ok := c.shell.lines.(*lineEditor); ok && c.Program != nil {
		// Turn off bracketed paste, because the program may read /dev/tty, as sudo does.
		editor.state.suspendPaste()
	}
	err := c.verb.Run(c)
	return c.finish(cmp.Or(err, c.incomplete))
}

// finish cleans up after a command that returned err. It prepares a hint for the error. If the
// command used --level stale, it closes the extra client and, on success, notes the data's age.
func (c *Call) finish(err error) error {
	c.shell.hint = cmp.Or(c.shell.hint, c.NamespaceHint(err))
	if c.stale == nil {
		return err
	}
	if err == nil {
		c.noteAge()
	}
	return errors.Join(err, c.stale.Close(c.Ctx))
}

// noteAge prints an upper bound on the age of a --level stale result.
func (c *Call) noteAge() {
	if c.upToDate.IsZero() {
		c.Out.Note("data age unknown: the server has not reached its peers since it started")
		return
	}
	age := time.Since(c.upToDate).Truncate(time.Second) + time.Second
	c.Out.Note("this is at most %v old", age)
}

// RequestContext returns a context that limits a single request to the command's timeout.
func (c *Call) RequestContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.Ctx, c.Timeout)
}

// Freshness returns the read options that --level and --at-least select.
func (c *Call) Freshness() ([]client.ReadOption, error) {
	options, err := c.Level()
	if c.Stale() {
		options = append(options, client.UpToDateAt(&c.upToDate))
	}
	return options, err
}

// Print prints the command's result, after any watch events that preceded it.
func (c *Call) Print(a render.Answer) error {
	c.Watches().Flush()
	return c.Out.Print(a)
}

// Read returns the client and read options for --level, --at-least and -w. The watch option is
// always last; a successful read stores the watch in *w.
func (c *Call) Read(w **client.Watch) (*client.Client, []client.ReadOption, error) {
	options, err := c.Freshness()
	if err != nil {
		return nil, nil, err
	}
	if c.Has(parse.Watch.Long) {
		if c.Stale() {
			return nil, nil, c.Misuse("-w needs a session and cannot be used with --level stale")
		}
		if err := c.shell.watches.CheckRoom(); err != nil {
			return nil, nil, err
		}
		options = append(options, client.WithWatch(w))
	}
	cl, err := c.Client()
	return cl, options, err
}

// Single reports whether cox runs only this command, as opposed to a script or the shell.
func (c *Call) Single() bool { return c.shell.mode == oneShot }

// IfStale calls read if cox was started with -r, for a command that cannot do all its work with
// stale reads. The client of the call that read receives makes stale reads.
func (c *Call) IfStale(read func(*Call) error) error {
	if !c.shell.stale {
		return nil
	}
	stale := *c
	stale.Values = maps.Clone(c.Values)
	stale.SetStale()
	return stale.finish(read(&stale))
}
