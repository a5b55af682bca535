package main

import (
	"cmp"
	"context"
	"errors"
	"path"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/network/reach"
)

// A call is one execution of a command.
type call struct {
	parse.Command
	verb    *verb
	words   []parse.Word // the operations of a transaction
	timeout time.Duration
	limited bool // the user set --timeout
	// ctx is canceled by Ctrl-C. It also expires after the timeout, unless verb.timeoutPerRequest
	// is set.
	ctx context.Context

	shell *shell
	out   *render.Output

	mirrorsChecked bool // warnOfMirroredAccess has run

	incomplete error // fails the command after it has finished; see [call.subtree]

	stale    *client.Client // client for --level stale; created on demand
	upToDate time.Time      // the stale read was current as of this time; zero if unknown
}

// newCall parses the words that follow a command's name.
func (s *shell) newCall(v *verb, words []parse.Word) (*call, error) {
	switch {
	case v.where == inSession && s.mode == oneShot:
		return nil, &parse.UsageError{Text: v.Name + " is available only in the shell and in scripts"}
	case v.where == atPrompt && s.mode != interactive:
		return nil, &parse.UsageError{Text: v.Name + " is available only in the interactive shell"}
	}
	var operations []parse.Word
	if v.operations {
		words, operations = leadingOptions(words)
	}
	command, err := v.Parse(words)
	if err != nil {
		return nil, err
	}
	if v.run == nil {
		return nil, v.Misuse("%s needs a subcommand: %s", v.Name, parse.Enumerate(v.subcommandNames(), "or"))
	}
	c := &call{Command: command, verb: v, words: operations, timeout: s.timeout, shell: s, out: s.out}
	if s.stale && v.readOnly != nil && v.readOnly(c) {
		c.SetStale()
	} else if s.stale {
		c.ReadStale()
	}
	timeoutText := s.timeoutText
	if text, ok := c.Values[parse.Timeout.Long]; ok {
		timeoutText = text
		if c.timeout, err = parse.Duration(text); err != nil {
			err = c.Misuse("--timeout: %v", err)
		}
	}
	c.limited = timeoutText != ""
	s.bareTimeout = ""
	if parse.HasNoUnit(timeoutText) {
		s.bareTimeout = timeoutText
	}
	if c.Has(parse.JSON.Long) {
		c.out = s.out.WithJSON()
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
func (c *call) run(ctx context.Context) error {
	c.ctx = ctx
	if c.limited {
		c.shell.watches.deadline = time.Now().Add(c.timeout)
	} else if c.shell.client == nil && !c.verb.offline {
		// The resolver's wait for a silent name server would use up the default timeout.
		reach.AwaitNames(ctx, c.shell.servers...)
	}
	if !c.verb.timeoutPerRequest {
		var cancel context.CancelFunc
		c.ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	if editor, ok := c.shell.lines.(*lineEditor); ok && c.Program != nil {
		// Turn off bracketed paste, because the program may read /dev/tty, as sudo does.
		editor.state.suspendPaste()
	}
	err := c.verb.run(c)
	return c.finish(cmp.Or(err, c.incomplete))
}

// finish cleans up after a command that returned err. It prepares a hint for the error. If the
// command used --level stale, it closes the extra client and, on success, notes the data's age.
func (c *call) finish(err error) error {
	c.shell.hint = cmp.Or(c.shell.hint, c.namespaceHint(err))
	if c.stale == nil {
		return err
	}
	if err == nil {
		c.noteAge()
	}
	return errors.Join(err, c.stale.Close(c.ctx))
}

// noteAge prints an upper bound on the age of a --level stale result.
func (c *call) noteAge() {
	if c.upToDate.IsZero() {
		c.out.Note("data age unknown: the server has not reached its peers since it started")
		return
	}
	age := time.Since(c.upToDate).Truncate(time.Second) + time.Second
	c.out.Note("this is at most %v old", age)
}

// requestContext returns a context that limits a single request to the command's timeout.
func (c *call) requestContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.ctx, c.timeout)
}

// client returns the client of the shell's session, opening the session if necessary. With --level
// stale it instead returns a sessionless client that lasts only for this command.
func (c *call) client() (cl *client.Client, err error) {
	ctx, cancel := c.requestContext()
	defer cancel()
	if !c.Stale() {
		if cl, err = c.shell.connect(ctx); err == nil {
			c.warnOfMirroredAccess(ctx)
		}
		return cl, err
	}
	if c.stale == nil {
		config := c.shell.config()
		config.Level = client.Stale
		if c.stale, err = c.shell.dial(ctx, config); err != nil {
			return nil, err
		}
		if err := c.stale.Ping(ctx, client.UpToDateAt(&c.upToDate)); err != nil {
			return nil, err
		}
	}
	return c.shell.view(ctx, c.stale)
}

// freshness returns the read options that --level and --at-least select.
func (c *call) freshness() ([]client.ReadOption, error) {
	options, err := c.Level()
	if c.Stale() {
		options = append(options, client.UpToDateAt(&c.upToDate))
	}
	return options, err
}

// print prints the command's result, after any watch events that preceded it.
func (c *call) print(a render.Answer) error {
	c.shell.printEvents()
	return c.out.Print(a)
}

// read returns the client and read options for --level, --at-least and -w. The watch option is
// always last; a successful read stores the watch in *w.
func (c *call) read(w **client.Watch) (*client.Client, []client.ReadOption, error) {
	options, err := c.freshness()
	if err != nil {
		return nil, nil, err
	}
	if c.Has(parse.Watch.Long) {
		if c.Stale() {
			return nil, nil, c.Misuse("-w needs a session and cannot be used with --level stale")
		}
		if err := c.shell.watches.checkRoom(); err != nil {
			return nil, nil, err
		}
		options = append(options, client.WithWatch(w))
	}
	cl, err := c.client()
	return cl, options, err
}

// pathOf resolves a NAME argument. A name without a leading slash is relative to parent.
func (c *call) pathOf(name, parent string) (string, error) {
	full := name
	if !strings.HasPrefix(name, "/") {
		full = parent + "/" + name
	}
	if full == "/" || path.Clean(full) != full {
		return "", c.Misuse("NAME is a path such as /app/x, or x for %s/x, not %q", parent, name)
	}
	return full, nil
}
