package mirrorcmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/znode"
)

var (
	fromOption    = parse.Setting("", "from", "ADDRESSES", "the source cluster's comma-separated HOST:PORT list")
	maxWaitOption = parse.Setting("", "max-wait", "DURATION", "the longest session timeout or lease TTL to wait for (default 1m)")

	sourceLoginOptions = []parse.Option{
		parse.Setting("", "from-ca", "FILE", "use TLS and verify the source with this PEM CA"),
		parse.Setting("", "from-cert", "FILE", "client certificate for the source"),
		parse.Setting("", "from-key", "FILE", "private key for --from-cert"),
		parse.Setting("", "from-user", "NAME", "log in to the source"),
		parse.Setting("", "from-password-file", "FILE", "the password of --from-user"),
		parse.Setting("", "from-token-file", "FILE", "log in to the source with a token"),
		parse.Flag("", "from-insecure-login", "allow sending credentials to the source without TLS"),
	}
)

// sourceOptions returns the --from options, followed by others.
func sourceOptions(others ...parse.Option) []parse.Option {
	return slices.Concat([]parse.Option{
		fromOption,
		parse.Setting("", "from-path", "PATH", "the subtree in the source (default PATH)"),
		parse.Setting("", "from-namespace", "NAME", "the source's namespace (default --namespace; / for none)"),
	}, sourceLoginOptions, others)
}

func MirrorVerb() *command.Verb {
	return &command.Verb{
		Name:              "mirror",
		TimeoutPerRequest: true, Group: "Trees",
		Summary: "keep a subtree in step with another cluster",
		Details: `cox connects to the standby cluster as usual, and to the source with the --from options. No
credentials are shared between the two. End a rehearsal with reset --force in the promoted cluster.

  cox -s standby:7181 mirror run /app --from a:7181,b:7181,c:7181 --both-ways
  cox -s standby:7181 mirror status --max-lag 10s
  cox -s standby:7181 mirror switch /app --from a:7181,b:7181,c:7181
  cox -s standby:7181 mirror promote /app --from a:7181,b:7181,c:7181`,
		Subcommands: []*command.Verb{{
			Name: "run", Args: "PATH --from ADDRESSES", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: sourceOptions(
				parse.Flag("", "access", "keep users, roles, quotas and namespaces equal to the source's"),
				parse.Flag("", "both-ways", "copy in the other direction once the source is the standby"),
			),
			Summary: "copy the source to the empty subtree at PATH, then follow it",
			Details: `The subtree is read-only until it is promoted. Ephemeral nodes are not copied. Leave the command
running after a promotion, because it completes a failover.`,
			Run: onMirror(runMirror),
		}, {
			Name: "status", Args: "[PATH]", ArgsMax: 1, Paths: 1,
			Options: []parse.Option{parse.Setting("", "max-lag", "DURATION", "exit with status 1 unless every standby is following within this lag")},
			Summary: "show the lag and any rejected writes",
			Run:     onMirror(showMirrors), ReadOnly: command.Always,
		}, {
			Name: "switch", Args: "PATH --from ADDRESSES", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: sourceOptions(
				maxWaitOption,
				parse.Flag("", "undo", "make the source the writable cluster again"),
				parse.Flag("", "force", "ignore longer timeouts and pending revocations"),
			),
			Summary: "exchange the roles of source and standby without losing a write",
			Details: `Makes the source read-only, waits until its locks are released or have expired, promotes the
standby, and makes the source a standby. Repeat it after an interruption, or add --undo.`,
			Run: onMirror(runSwitch),
		}, {
			Name: "promote", Args: "PATH --from ADDRESSES|--rehearsal", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: sourceOptions(
				parse.Setting("", "sequence-gap", "N", "versions and sequence numbers to skip (default: 1000000 sequence numbers only)"),
				maxWaitOption,
				parse.Flag("", "rehearsal", "leave the source writable, so that both clusters accept writes"),
				parse.Flag("", "force", "use this copy as it is"),
			),
			Summary: "make the standby writable",
			Details: `promote --from is for a lost source. It makes the subtree writable, with fences above the source's,
and records the failover. run then makes the source read-only as soon as it responds. That needs all
permissions on the subtree in the source. Otherwise, repeat promote --from when the source returns.
cox status reports a problem until the source is read-only, or you run source-gone.

promote --rehearsal makes the subtree writable and leaves the source alone, so both clusters accept
writes. End a rehearsal with reset --force in the promoted cluster.

If the source responds, promote --from switches over instead, but it refuses to copy changes that a
stopped mirror has left behind. promote --force never copies anything, so use it after a mistake in
the source. The unmirrored writes stay in the source. It does not wait for the source's locks
either, so their holders may overlap with new ones.`,
			Run: onMirror(promoteMirror),
		}, {
			Name: "reset", Args: "PATH --from ADDRESSES --force", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: sourceOptions(
				parse.Flag("", "discard-failover", "also replace a subtree that was promoted in a failover"),
				parse.Flag("", "force", "replace the nodes at PATH"),
			),
			Summary: "turn a subtree into a new standby",
			Details: `Use it for a subtree that has data, was promoted or follows another source. It discards every write
that the source lacks. After a failover, it also needs --discard-failover.`,
			Run: onMirror(resetMirror),
		}, {
			Name: "source-gone", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "declare that the source of a failover is gone for good",
			Details: `Ends the problem failover-unconfirmed. The record of the failover stays, so run still makes the
source read-only if it returns.`,
			Run: onMirror(declareSourceGone),
		}, {
			Name: "forget", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{parse.Flag("", "force", "also forget a failover")},
			Summary: "remove the record of a promoted mirror",
			Details: `That stops mirror run, unless it has --both-ways.`,
			Run:     onMirror(forgetMirror),
		}},
	}
}

// onMirror returns the run function of a subcommand whose argument is a subtree, by default "/".
func onMirror(run func(c *command.Call, path string) error) func(*command.Call) error {
	return func(c *command.Call) error {
		path := "/"
		if len(c.Args) > 0 {
			path = c.Args[0]
		}
		if err := znode.ValidatePath(path); err != nil {
			return c.Misuse("PATH %q: %s", path, err.Detail)
		}
		return run(c, path)
	}
}

func runMirror(c *command.Call, path string) error {
	m, err := newMirror(c, path, c.Has("access"))
	if err != nil {
		return err
	}
	warnOfOmittedKeyspaces(c, m)
	if c.Has("both-ways") {
		return explainMirror(c, m.RunBothWays(c.Ctx))
	}
	return explainMirror(c, m.Run(c.Ctx))
}

func showMirrors(c *command.Call, path string) error {
	return mirrorStatus(c, c.Endpoint().WholePath(path))
}

func resetMirror(c *command.Call, path string) error {
	m, err := newMirror(c, path, true)
	if err != nil {
		return err
	}
	if !c.Has("force") {
		return c.Misuse("mirror reset discards every write to %s that %s holds and %s lacks, and likewise changes to mirrored users; add --force to accept that loss",
			parse.Quote(path), m.Target.Address, m.Source.Address)
	}
	m.KeepFailover = !c.Has("discard-failover")
	if err := m.Reset(c.Ctx); err != nil {
		return explainMirror(c, err)
	}
	return mirrorStatus(c, m.Target.Path)
}

// explainMirror adds advice to the error of mirror run or reset.
func explainMirror(c *command.Call, err error) error {
	_, ofSource := errors.AsType[*mirror.SourceError](err)
	switch {
	case err == nil:
		return nil
	case ofSource:
		c.SetHint("check the --from options")
	case errors.Is(err, mirror.ErrOutdatedSource):
		c.SetHint("nothing was changed; see mirror status in that source")
	case errors.Is(err, mirror.ErrFailover):
		c.SetHint("nothing was changed; add --discard-failover to lose the writes")
	case errors.Is(err, mirror.ErrOtherSource):
		c.SetHint("the standby may hold writes that this source lacks; check the --from options, and see mirror status")
	case errors.Is(err, mirror.ErrPromoted):
		c.SetHint("this cluster may hold the only copy of recent writes; mirror run --both-ways follows whichever cluster is the standby")
	case errors.Is(err, client.ErrNotEmpty):
		c.SetHint("check that --from names the source, and that cox is connected to the standby; see help mirror")
	default:
		return err
	}
	// Return a plain error with the same text. cox derives hints from an error's type, and here
	// they would refer to the wrong cluster or command.
	return errors.New(err.Error())
}

// newMirror returns the mirror that the --from options describe. With copier, a mirror of whole
// clusters can copy users and quotas. Only mirror run starts doing so; the other subcommands use the
// copier if the mirror was set up with --access.
func newMirror(c *command.Call, path string, copier bool) (*mirror.Mirror, error) {
	source, err := mirrorSource(c)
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
		Source: mirrorSide(source, from), Target: mirrorSide(c.Endpoint(), path), Timeout: c.Timeout,
		// Ignore print errors, which must not stop the mirror.
		Notify: func(e mirror.Event) { _ = c.Print(mirrorEventRecord(e)) },
	}
	switch whole := source.Root == "" && c.Endpoint().Root == ""; {
	case c.Has("access") && !whole:
		return nil, c.Misuse("--access applies to whole clusters; remove the namespace, and the path from the server addresses")
	case copier && whole:
		m.Access = AccessMirror{c, m.Notify}
	}
	return m, nil
}

func hasSourceOption(c *command.Call) bool {
	return slices.ContainsFunc(sourceOptions(), func(o parse.Option) bool { return c.Has(o.Long) })
}

// mirrorSource returns the endpoint of the source cluster, configured by the --from options.
func mirrorSource(c *command.Call) (_ *endpoint.Endpoint, err error) {
	from := func(option string) string { return c.Values["from-"+option] }
	if c.Values["from"] == "" {
		return nil, c.Misuse("%s needs --from HOST:PORT, the source cluster", c.Name())
	}
	s := &endpoint.Endpoint{CAFile: from("ca"), Patient: c.Endpoint().Patient}
	if s.Servers, s.Root, err = parse.Servers(c.Values["from"]); err != nil {
		return nil, c.Misuse("--from: %v", err)
	}
	switch {
	case c.Has("from-namespace") && from("namespace") != "/":
		err = s.SelectNamespace(from("namespace"))
	case !c.Has("from-namespace") && s.Root == "" && c.Endpoint().Namespace != "":
		err = s.SelectNamespace(string(c.Endpoint().Namespace))
	}
	if err == nil {
		s.TLS, err = client.LoadTLS(from("ca"), from("cert"), from("key"))
	}
	if err == nil {
		s.Login, err = endpoint.NewLogin("--from-", from("user"), from("password-file"), from("token-file"))
	}
	s.Login.Insecure = c.Has("from-insecure-login")
	if err == nil {
		err = s.AskPassword(c.AskSecret)
	}
	if err != nil {
		return nil, c.Misuse("--from options: %v", err)
	}
	reach.AwaitNames(c.Ctx, s.Servers...)
	return s, nil
}

// mirrorSide describes the subtree at path in s's cluster as one side of a mirror. Its Dial opens a
// new session instead of using the shell's.
func mirrorSide(s *endpoint.Endpoint, path string) mirror.Side {
	side := mirror.Side{Path: s.WholePath(path), Address: strings.Join(s.Servers, ",")}
	side.Anonymous = s.Login.User == "" && s.Login.Token.IsZero() && s.Login.TokenFile == ""
	side.Dial = func(ctx context.Context) (*client.Client, error) {
		cl, err := s.Dial(ctx, s.Config())
		if err != nil {
			return nil, err
		}
		if _, err := s.View(ctx, cl); err != nil { // fails if the selected namespace does not exist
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
