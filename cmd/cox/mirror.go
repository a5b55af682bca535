package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/znode"
)

func mirrorVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "mirror", Args: "run|status|switch|promote|reset|forget [PATH]", ArgsMin: 1, ArgsMax: 2, Paths: 2,
			Options: []parse.Option{
				parse.Setting("", "from", "ADDRESSES", "run, switch, promote, reset: the source cluster's comma-separated HOST:PORT list"),
				parse.Setting("", "from-path", "PATH", "the subtree in the source (default PATH)"),
				parse.Setting("", "from-namespace", "NAME", "the source's namespace (default --namespace; / for none)"),
				parse.Setting("", "from-ca", "FILE", "use TLS and verify the source with this PEM CA"),
				parse.Setting("", "from-cert", "FILE", "client certificate for the source"),
				parse.Setting("", "from-key", "FILE", "private key for --from-cert"),
				parse.Setting("", "from-user", "NAME", "log in to the source"),
				parse.Setting("", "from-password-file", "FILE", "the password of --from-user"),
				parse.Setting("", "from-token-file", "FILE", "log in to the source with a token"),
				parse.Flag("", "from-insecure-login", "allow sending credentials to the source without TLS"),
				parse.Setting("", "max-lag", "DURATION", "status: exit with status 1 unless every standby is following within this lag"),
				parse.Setting("", "sequence-gap", "N", "promote: versions and sequence numbers to skip (default: 1000000 sequence numbers only)"),
				parse.Flag("", "access", "run: keep users, roles, quotas and namespaces equal to the source's"),
				parse.Flag("", "both-ways", "run: copy in the other direction once the source is the standby"),
				parse.Setting("", "max-wait", "DURATION", "switch, promote: the longest session timeout or lease TTL to wait for (default 1m)"),
				parse.Flag("", "rehearsal", "promote: leave the source writable, so that both clusters accept writes"),
				parse.Flag("", "discard-failover", "reset: also replace a subtree that was promoted in a failover"),
				parse.Flag("", "undo", "switch: make the source the writable cluster again"),
				parse.Flag("", "force", "switch: ignore longer timeouts and pending revocations; promote: use this copy as it is; reset: replace the nodes at PATH; forget: also a failover"),
			},
		},
		timeoutPerRequest: true, actions: []string{"run", "status", "switch", "promote", "reset", "forget"}, group: "Trees",
		summary: "keep a subtree in step with another cluster",
		details: `cox connects to the standby cluster as usual, and to the source with the --from options. No
credentials are shared between the two.

run copies the source to the empty subtree at PATH, then follows it. The subtree is read-only until
it is promoted. Ephemeral nodes are not copied. Leave run running after a promotion, because it
completes a failover. status shows the lag and any rejected writes.

switch exchanges the roles without losing a write: it makes the source read-only, waits until its
locks are released or have expired, promotes the standby, and makes the source a standby. Repeat it
after an interruption, or add --undo.

promote --from is for a lost source. It makes the subtree writable, with fences above the source's,
and records the failover. run then makes the source read-only as soon as it responds. That needs all
permissions on the subtree in the source. Otherwise, repeat promote --from when the source returns.

promote --rehearsal makes the subtree writable and leaves the source alone, so both clusters accept
writes. End a rehearsal with reset --force in the promoted cluster.

If the source responds, promote --from switches over instead, but it refuses to copy changes that a
stopped mirror has left behind. promote --force never copies anything, so use it after a mistake in
the source. The unmirrored writes stay in the source. It does not wait for the source's locks either,
so their holders may overlap with new ones.

reset --force turns a subtree that has data, was promoted or follows another source into a new
standby, and discards every write that the source lacks. After a failover, it also needs
--discard-failover. forget removes the record of a promoted mirror, which stops run unless it has
--both-ways.

  cox -s standby:7181 mirror run /app --from a:7181,b:7181,c:7181 --both-ways
  cox -s standby:7181 mirror status --max-lag 10s
  cox -s standby:7181 mirror switch /app --from a:7181,b:7181,c:7181
  cox -s standby:7181 mirror promote /app --from a:7181,b:7181,c:7181`,
		run: runMirror, readOnly: actionIs("status"),
	}
}

// mirrorOptions lists the actions that accept each option. "from" stands for all --from-* options.
var mirrorOptions = map[string][]string{
	"from": {"run", "switch", "promote", "reset"}, "max-lag": {"status"}, "sequence-gap": {"promote"},
	"access": {"run"}, "both-ways": {"run"}, "max-wait": {"switch", "promote"}, "undo": {"switch"},
	"force": {"switch", "promote", "reset", "forget"}, "rehearsal": {"promote"}, "discard-failover": {"reset"},
}

func runMirror(c *call) error {
	action, path := c.Args[0], cmp.Or(c.Arg(1), "/")
	if !slices.Contains(c.verb.actions, action) {
		return c.Misuse("mirror subcommand must be run, status, switch, promote, reset or forget, not %q", action)
	}
	for _, o := range c.verb.Options {
		name := o.Long
		if strings.HasPrefix(name, "from-") {
			name = "from"
		}
		if c.Has(o.Long) && !slices.Contains(mirrorOptions[name], action) {
			return c.Misuse("--%s applies only to mirror %s", o.Long, enumerate(mirrorOptions[name]))
		}
	}
	if action != "status" && c.Arg(1) == "" {
		return c.Misuse("mirror %s: PATH is missing", action)
	}
	if err := znode.ValidatePath(path); err != nil {
		return c.Misuse("PATH %q: %s", path, err.Detail)
	}
	switch action {
	case "status":
		return c.mirrorStatus(c.shell.wholePath(path))
	case "promote":
		return c.promoteMirror(path)
	case "forget":
		return c.forgetMirror(c.shell.wholePath(path))
	}
	m, err := c.newMirror(path)
	if err != nil {
		return err
	}
	c.warnOfOmittedKeyspaces(m)
	switch {
	case action == "switch":
		return c.switchMirror(m)
	case c.Has("both-ways"):
		return c.explainMirror(m.RunBothWays(c.ctx))
	case action == "run":
		return c.explainMirror(m.Run(c.ctx))
	case !c.Has("force"):
		return c.Misuse("mirror reset discards every write to %s that %s holds and %s lacks, and likewise changes to mirrored users; add --force to accept that loss",
			parse.Quote(path), m.Target.Address, m.Source.Address)
	}
	m.KeepFailover = !c.Has("discard-failover")
	if err := m.Reset(c.ctx); err != nil {
		return c.explainMirror(err)
	}
	return c.mirrorStatus(m.Target.Path)
}

// enumerate joins words as in "a, b and c".
func enumerate(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// explainMirror adds advice to the error of mirror run or reset.
func (c *call) explainMirror(err error) error {
	_, ofSource := errors.AsType[*mirror.SourceError](err)
	switch {
	case err == nil:
		return nil
	case ofSource:
		c.shell.hint = "check the --from options"
	case errors.Is(err, mirror.ErrOutdatedSource):
		c.shell.hint = "nothing was changed; see mirror status in that source"
	case errors.Is(err, mirror.ErrFailover):
		c.shell.hint = "nothing was changed; add --discard-failover to lose the writes"
	case errors.Is(err, mirror.ErrOtherSource):
		c.shell.hint = "the standby may hold writes that this source lacks; check the --from options, and see mirror status"
	case errors.Is(err, mirror.ErrPromoted):
		c.shell.hint = "this cluster may hold the only copy of recent writes; mirror run --both-ways follows whichever cluster is the standby"
	case errors.Is(err, client.ErrNotEmpty):
		c.shell.hint = "check that --from names the source, and that cox is connected to the standby; see help mirror"
	default:
		return err
	}
	// Return a plain error with the same text. cox derives hints from an error's type, and here
	// they would refer to the wrong cluster or command.
	return errors.New(err.Error())
}

func (c *call) newMirror(path string) (*mirror.Mirror, error) {
	source, err := c.mirrorSource()
	if err != nil {
		return nil, err
	}
	from := path
	if c.Has("from-path") {
		from = c.Values["from-path"]
	}
	if err := znode.ValidatePath(from); err != nil {
		return nil, c.Misuse("--from-path %q: %s", from, err.Detail)
	}
	m := &mirror.Mirror{
		Source: source.mirrorSide(from), Target: c.shell.mirrorSide(path), Timeout: c.timeout,
		// Ignore print errors, which must not stop the mirror.
		Notify: func(e mirror.Event) { _ = c.print(mirrorEventRecord(e)) },
	}
	switch whole := source.root == "" && c.shell.root == ""; {
	case c.Has("access") && !whole:
		return nil, c.Misuse("--access applies to whole clusters; remove the namespace, and the path from the server addresses")
	case c.Has("access"), c.Args[0] != "run" && whole:
		// Actions other than run have no --access option, so always provide the copier. They use it
		// to copy users and quotas only if the mirror was set up to do so.
		m.Access = accessMirror{c, m.Notify}
	}
	return m, nil
}

func (c *call) hasSourceOption() bool {
	return slices.ContainsFunc(c.verb.Options, func(o parse.Option) bool { return strings.HasPrefix(o.Long, "from") && c.Has(o.Long) })
}

// mirrorSource returns a shell for the source cluster, configured by the --from options.
func (c *call) mirrorSource() (_ *shell, err error) {
	from := func(option string) string { return c.Values["from-"+option] }
	if c.Values["from"] == "" {
		return nil, c.Misuse("mirror %s needs --from HOST:PORT, the source cluster", c.Args[0])
	}
	s := &shell{in: c.shell.in, out: c.out, caFile: from("ca"), patient: c.shell.patient}
	if s.servers, s.root, err = parse.Servers(c.Values["from"]); err != nil {
		return nil, c.Misuse("--from: %v", err)
	}
	switch {
	case c.Has("from-namespace") && from("namespace") != "/":
		err = s.selectNamespace(from("namespace"))
	case !c.Has("from-namespace") && s.root == "" && c.shell.namespace != "":
		err = s.selectNamespace(string(c.shell.namespace))
	}
	if err == nil {
		s.tls, err = client.LoadTLS(from("ca"), from("cert"), from("key"))
	}
	if err == nil {
		s.login, err = newLogin("--from-", from("user"), from("password-file"), from("token-file"))
	}
	s.login.insecure = c.Has("from-insecure-login")
	if err == nil {
		err = s.askPassword()
	}
	if err != nil {
		return nil, c.Misuse("--from options: %v", err)
	}
	reach.AwaitNames(c.ctx, s.servers...)
	return s, nil
}

// mirrorSide describes the subtree at path in s's cluster as one side of a mirror. Its Dial opens a
// new session instead of using the shell's.
func (s *shell) mirrorSide(path string) mirror.Side {
	side := mirror.Side{Path: s.wholePath(path), Address: strings.Join(s.servers, ",")}
	side.Anonymous = s.login.user == "" && s.login.token.IsZero() && s.login.tokenFile == ""
	side.Dial = func(ctx context.Context) (*client.Client, error) {
		cl, err := s.dial(ctx, s.config())
		if err != nil {
			return nil, err
		}
		if _, err := s.view(ctx, cl); err != nil { // fails if the selected namespace does not exist
			// The error can be ignored: an unclosed session expires by itself.
			_ = cl.Close(ctx)
			return nil, err
		}
		return cl, nil
	}
	return side
}

type mirrorEventRecord mirror.Event

func (r mirrorEventRecord) PrintText(o *render.Output) {
	o.Printf("%s %s: %s\n", time.Now().UTC().Format(time.RFC3339), r.Kind, r.Message)
}
