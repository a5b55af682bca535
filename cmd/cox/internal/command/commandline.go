package command

import (
	"io"
	"os"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/urfave/cli/v2"
)

// globalOptions declares the options that precede the command, for parsing, help and completion.
var globalOptions = []parse.Option{
	parse.Setting("s", "servers", "ADDRESSES", "comma-separated HOST:PORT list; append /app to make all paths relative to /app; zkCli's -server is an alias").
		WithDefault(parse.ServersDefault).WithEnv("COXSWAIN_SERVERS"),
	parse.Setting("n", "namespace", "NAME", "resolve all paths and names in this namespace").WithEnv(namespaceVariable),
	parse.Setting("", "ca", "FILE", "use TLS and verify servers with this PEM CA").WithEnv("COX_CA"),
	parse.Setting("", "cert", "FILE", "client certificate").WithEnv("COX_CERT"),
	parse.Setting("", "key", "FILE", "private key for --cert").WithEnv("COX_KEY"),
	parse.Setting("", "user", "NAME", "log in, prompting for the password").WithEnv("COX_USER"),
	parse.Setting("", "password-file", "FILE", "read the password from the first line of FILE").WithEnv("COX_PASSWORD_FILE"),
	parse.Setting("", "token-file", "FILE", "log in with the token on the first line of FILE").WithEnv("COX_TOKEN_FILE"),
	parse.Flag("", "insecure-login", "allow sending credentials to a remote server without TLS"),
	parse.Setting("", "session-file", "FILE", "share a session between commands; see help session").WithEnv("COX_SESSION_FILE"),
	parse.Flag("", "json", "print JSON, one object per line"),
	parse.Flag("", "etcd-names", "show etcd keys after their node names, as on a terminal"),
	parse.Setting("", "timeout", "DURATION", "command timeout").WithDefault(timeoutDefault.String()),
	parse.Flag("", "waitforconnection", "wait up to --timeout instead of one second for a server to start (as in zkCli)"),
	parse.Flag("r", "stale", "use --level stale for all reads, so they work without a quorum (zkCli's -r)"),
	parse.Flag("", "keep-going", "continue a script after a command fails"),
	parse.Flag("v", "version", "print the version"),
}

// globalFlags returns globalOptions and --help as flags for the command-line parser.
func globalFlags() []cli.Flag {
	flags := []cli.Flag{&cli.BoolFlag{Name: "help", Aliases: []string{"h"}}}
	for _, o := range globalOptions {
		switch {
		case o.Value == "":
			flags = append(flags, &cli.BoolFlag{Name: o.Long, Aliases: aliasesOf(o)})
		case o.Env == namespaceVariable:
			// Do not bind this flag to its environment variable, which configureNamespace reads
			// itself.
			flags = append(flags, &cli.StringFlag{Name: o.Long, Aliases: aliasesOf(o)})
		default:
			flags = append(flags, &cli.StringFlag{Name: o.Long, Aliases: aliasesOf(o), Value: o.Default, EnvVars: strings.Fields(o.Env)})
		}
	}
	return flags
}

func aliasesOf(o parse.Option) []string {
	if o.Long == "servers" {
		return []string{o.Short, "server"} // zkCli's spelling
	}
	return strings.Fields(o.Short)
}

// configure applies the global options, which precede the command.
func (s *shell) configure(c *cli.Context) error {
	s.out.JSON = c.Bool("json")
	s.out.EtcdNames = c.Bool("etcd-names")
	s.out.Interactive = s.out.Interactive && !s.out.JSON
	var err error
	if s.Servers, s.Root, err = parse.Servers(c.String("servers")); err != nil {
		return &parse.UsageError{Text: err.Error()}
	}
	if err := s.configureNamespace(c); err != nil {
		return err
	}
	s.noteOtherNamespaces(c)
	given := clientenv.Credentials{
		CA: c.String("ca"), Cert: c.String("cert"), Key: c.String("key"),
		User: c.String("user"), PasswordFile: c.String("password-file"), TokenFile: c.String("token-file"),
	}.WithAliases()
	if s.TLS, err = client.LoadTLS(given.CA, given.Cert, given.Key); err != nil {
		return &parse.UsageError{Text: "--ca, --cert and --key: " + err.Error()}
	}
	if s.TLS != nil {
		s.CAFile = given.CA
		s.tlsVariables = []string{"COX_CA=" + given.CA, "COX_CERT=" + given.Cert, "COX_KEY=" + given.Key}
	}
	if s.Login, err = endpoint.NewLogin("--", given.User, given.PasswordFile, given.TokenFile); err != nil {
		return err
	}
	s.Login.Insecure = c.Bool("insecure-login")
	if s.timeout, err = parse.Duration(c.String("timeout")); err != nil {
		return &parse.UsageError{Text: "--timeout: " + err.Error()}
	}
	if c.IsSet("timeout") {
		s.timeoutText = c.String("timeout")
	}
	s.Patient, s.stale = c.Bool("waitforconnection"), c.Bool("stale")
	if path := c.String("session-file"); path != "" {
		s.shared = &sharedSession{path: path}
	}
	return nil
}

// configureNamespace applies --namespace or its environment variable. It reads the variable itself
// because the flag parser cannot tell the two apart: an empty variable means no namespace, whereas
// an empty option is an error.
func (s *shell) configureNamespace(c *cli.Context) error {
	switch name := os.Getenv(namespaceVariable); {
	case c.IsSet("namespace"):
		return s.SelectNamespace(c.String("namespace"))
	case name == "":
		return nil
	case s.Root != "" && c.String("servers") != os.Getenv("COXSWAIN_SERVERS"):
		return nil // a chroot in --servers overrides the environment
	default:
		return s.SelectNamespace(name)
	}
}

// noteOtherNamespaces records the environment variables that could make other coxswain clients use
// a different namespace than cox does.
func (s *shell) noteOtherNamespaces(c *cli.Context) {
	s.namespaceAlias, s.namespaceWarning = "", ""
	ownServers := c.String("servers") != os.Getenv(clientenv.Servers)
	if c.IsSet("namespace") || ownServers && s.Root != "" && s.Namespace == "" {
		return // the command line overrides the environment
	}
	s.namespaceAlias = os.Getenv(clientenv.Namespace)
	s.namespaceWarning = clientenv.IgnoredNamespace(s.Root, ownServers, "pass --namespace or also set "+namespaceVariable)
}

// reconfigure applies the global options of a partly typed command line during tab completion.
func (s *shell) reconfigure(options []parse.Word) error {
	if len(options) == 0 {
		return nil
	}
	app := &cli.App{
		Name: "cox", HideHelp: true, HideVersion: true, HideHelpCommand: true, Writer: io.Discard, ErrWriter: io.Discard, Flags: globalFlags(),
		ExitErrHandler: func(*cli.Context, error) {},
		Action:         s.configure,
	}
	return app.Run(append([]string{"cox"}, parse.Texts(options)...))
}

// splitGlobalOptions splits a command line into the global options and the rest. If the line ends
// with an option that still needs its value, open is that option.
func splitGlobalOptions(words []parse.Word) (options, rest []parse.Word, open *parse.Option) {
	n := 0
	for n < len(words) && words[n].IsOption() {
		name, _, hasValue := strings.Cut(strings.TrimLeft(words[n].Text, "-"), "=")
		n++
		i := slices.IndexFunc(globalOptions, func(o parse.Option) bool { return name == o.Long || slices.Contains(aliasesOf(o), name) })
		if i < 0 || globalOptions[i].Value == "" || hasValue {
			continue
		}
		if n == len(words) {
			return words, nil, &globalOptions[i]
		}
		n++
	}
	return words[:n], words[n:], nil
}
