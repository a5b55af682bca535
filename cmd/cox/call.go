package main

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

	incomplete error // fails the command after it has finished; see [call.markIncomplete]

	stale    *client.Client // client for --level stale; created on demand
	upToDate time.Time      // the stale read was current as of this time; zero if unknown
}

// newCall parses the words that follow a command's name.
func (s *shell) newCall(v *verb, words []parse.Word) (*call, error) {
	switch {
	case v.inSession && s.mode == oneShot:
		return nil, &parse.UsageError{Text: v.Name + " is available only in the shell and in scripts"}
	case v.atPrompt && s.mode != interactive:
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
	c.watches().flush()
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

// single reports whether cox runs only this command, as opposed to a script or the shell.
func (c *call) single() bool { return c.shell.mode == oneShot }

// ifStale calls read if cox was started with -r, for a command that cannot do all its work with stale
// reads. The client of the call that read receives makes stale reads.
func (c *call) ifStale(read func(*call) error) error {
	if !c.shell.stale {
		return nil
	}
	stale := *c
	stale.Values = maps.Clone(c.Values)
	stale.SetStale()
	return stale.finish(read(&stale))
}
