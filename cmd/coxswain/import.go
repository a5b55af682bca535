package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/network/addr"
)

const (
	// importDialMax is how long an import waits for the cluster.
	importDialMax = 30 * time.Second
	// importShown is the number of unsupported or differing nodes that an import lists.
	importShown = 20
)

func importCommand() *cli.Command {
	return &cli.Command{
		Name:  "import",
		Usage: "import the data of ZooKeeper or etcd",
		Description: `Import from a running ZooKeeper server:

   coxswain import --from-zookeeper 10.0.0.1:2181

After the initial read, stop your applications and press Enter. The import
rereads what changed and writes the nodes. When it finishes, restart the
applications against the new cluster.

Import from a stopped server's dataDir and dataLogDir:

   coxswain import --from-zookeeper-dir /var/lib/zookeeper

The target cluster must be running and empty. Data, ACLs, versions,
timestamps, zxids, sequence counters and quotas are preserved. Ephemeral
nodes are skipped; applications recreate them. Container and TTL nodes keep
their kind only when imported from files. A running ZooKeeper 3.5 or later
reports them as persistent, so importing from it needs --accept-persistent.

Unsupported nodes are reported before anything is written, and both sides are
compared at the end. Rerun an interrupted import to resume it. The import
needs about as much memory as the ZooKeeper server.

Import from a running etcd server:

   coxswain import --from-etcd 10.0.0.1:2379

The import checks the keys, copies the users and roles, and asks you to stop
your applications. It then copies the keys with their versions and revisions,
and the leases with their IDs and remaining TTLs. The cluster need not be
empty. If it already has etcd keys, revisions keep only their order.

The import fails if etcd changes meanwhile, or if it would let more clients
use a key. Rerun a failed import to replace what it wrote.`,
		Flags: append(etcdImportFlags(),
			&cli.StringFlag{Name: "from-zookeeper", Usage: "read from the ZooKeeper server at `HOST:PORT`"},
			&cli.BoolFlag{Name: "accept-persistent", Usage: "import from a running ZooKeeper even though its container and TTL nodes become persistent"},
			&cli.StringFlag{Name: "zookeeper-auth-file", Usage: "read digest credentials (user:password) from the first line of `FILE`; use the superuser to read every node"},
			&cli.BoolFlag{Name: "programs-stopped", Usage: "do not wait for Enter; all writers are already stopped"},
			&cli.StringFlag{Name: "from-zookeeper-dir", Usage: "read from `DIR`, a stopped server's dataDir or a copy of it"},
			&cli.StringFlag{Name: "from-zookeeper-log-dir", Usage: "read transaction logs from `DIR`, the server's dataLogDir"},
			&cli.BoolFlag{Name: "allow-incomplete", Usage: "import the files even if transactions appear to be missing"},
			&cli.StringSliceFlag{Name: "skip", KeepSpace: true, Usage: "skip the subtree at `PATH`, or the etcd keys that start with it; can be repeated"},
			&cli.StringFlag{Name: "servers", Aliases: []string{"server", "s"}, Value: "127.0.0.1:7181", DefaultText: "127.0.0.1:7181", EnvVars: []string{"COXSWAIN_SERVERS"}, Usage: "target cluster, as `HOST:PORT,…`"},
			&cli.StringFlag{Name: "config", Usage: "instead of --servers, import through the local server with this configuration `FILE`"},
			&cli.StringFlag{Name: "ca", EnvVars: []string{"COX_CA"}, Usage: "verify the servers with the CA in `FILE`"},
			&cli.StringFlag{Name: "cert", EnvVars: []string{"COX_CERT"}, Usage: "connect with the client certificate in `FILE`"},
			&cli.StringFlag{Name: "key", EnvVars: []string{"COX_KEY"}, Usage: "private key `FILE` for --cert"},
			&cli.StringFlag{Name: "user", EnvVars: []string{"COX_USER"}, Usage: "log in as `NAME`, an administrator"},
			&cli.StringFlag{Name: "password-file", EnvVars: []string{"COX_PASSWORD_FILE"}, Usage: "read the password from the first line of `FILE`"},
			&cli.StringFlag{Name: "token-file", EnvVars: []string{"COX_TOKEN_FILE"}, Usage: "read a token from the first line of `FILE`"},
			&cli.BoolFlag{Name: "insecure-login", Usage: "allow sending credentials to a remote server without TLS"},
		),
		OnUsageError: wrongUsage,
		Action:       runImport,
	}
}

func runImport(c *cli.Context) error {
	sources := slices.DeleteFunc([]string{"from-zookeeper", "from-zookeeper-dir", "from-etcd"}, func(flag string) bool { return !c.IsSet(flag) })
	if c.NArg() > 0 || len(sources) != 1 {
		return usageError{errors.New("usage: coxswain import --from-zookeeper HOST:PORT | --from-zookeeper-dir DIR | --from-etcd HOST:PORT [--servers HOST:PORT,…]")}
	}
	config, err := importClient(c)
	if err != nil {
		return usageError{err}
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer cancel()
	i := importer{ctx: ctx, target: config, out: os.Stdout, notes: os.Stderr, progress: newProgress(os.Stderr)}
	dialing, stop := context.WithTimeout(ctx, importDialMax)
	defer stop()
	if i.cluster, err = client.Dial(clientenv.WithoutNamespace(dialing), config); err != nil {
		return err
	}
	defer func() {
		closing, stop := context.WithTimeout(context.Background(), importDialMax)
		defer stop()
		// The error can be ignored: an unclosed session expires by itself.
		_ = i.cluster.Close(closing)
	}()
	err = i.run(c)
	i.progress.end()
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted" + i.left())
	}
	return err
}

// importClient returns the client configuration for the target cluster.
func importClient(c *cli.Context) (config client.Config, err error) {
	given := clientenv.Credentials{
		CA: c.String("ca"), Cert: c.String("cert"), Key: c.String("key"),
		User: c.String("user"), PasswordFile: c.String("password-file"), TokenFile: c.String("token-file"),
	}.WithAliases()
	config = client.Config{User: given.User, InsecureLogin: c.Bool("insecure-login")}
	servers := c.String("servers")
	if c.IsSet("config") {
		if c.IsSet("servers") {
			return config, errors.New("--config cannot be used with --servers or COXSWAIN_SERVERS")
		}
		o, err := localOptions(c)
		if err != nil {
			return config, err
		}
		// If the server listens on a wildcard address, connect to it over loopback.
		if servers, err = consensus.AdvertisedAddr(o.ClientAddr, "", true); err != nil {
			return config, err
		}
	}
	if config.Servers, err = addr.ParseList(servers); err != nil {
		return config, fmt.Errorf("--servers: %w", err)
	}
	if config.TLS, err = client.LoadTLS(given.CA, given.Cert, given.Key); err != nil {
		return config, fmt.Errorf("--ca, --cert and --key: %w", err)
	}
	if file := given.PasswordFile; file != "" {
		if config.Password, err = client.ReadSecret(file); err != nil {
			return config, fmt.Errorf("--password-file: %w", err)
		}
	}
	if file := given.TokenFile; file != "" {
		if config.Token, err = client.ReadSecret(file); err != nil {
			return config, fmt.Errorf("--token-file: %w", err)
		}
	}
	config.CAFile, config.PasswordFile, config.TokenFile = given.CA, given.PasswordFile, given.TokenFile
	return config, nil
}

// An importer holds the state of a running import.
type importer struct {
	ctx        context.Context
	out, notes io.Writer
	progress   *progress
	target     client.Config
	cluster    *client.Client
	writing    bool // writing has begun, so the cluster may have some nodes
	incomplete bool // --allow-incomplete overrode a failed verification
	kindsLost  bool // --accept-persistent allowed a source that hides container and TTL nodes

	finish func(context.Context) error // ends the import that write has staged
}

func (i *importer) note(format string, args ...any) {
	i.progress.end()
	fmt.Fprintf(i.notes, format+"\n", args...)
}

// left returns an error message suffix that describes the state after an incomplete import.
func (i *importer) left() string {
	if i.writing {
		return ": the import is incomplete; run it again to resume"
	}
	return ": nothing was written"
}

func (i *importer) run(c *cli.Context) error {
	if c.IsSet("from-etcd") {
		return i.fromEtcd(c)
	}
	if c.String("namespace") != "" {
		return usageError{errors.New("only an import from etcd can use a namespace")}
	}
	if err := zkimport.Ready(i.ctx, i.cluster); errors.Is(err, client.ErrNotEmpty) {
		i.note("The cluster is not empty: only an interrupted import can be resumed")
	} else if err != nil {
		return err
	}
	if c.IsSet("from-zookeeper") {
		return i.fromServer(c)
	}
	nodes, err := i.readFiles(c)
	if err != nil {
		return err
	}
	if err := i.check(c, nodes); err != nil {
		return err
	}
	if err := i.write(nodes); err != nil {
		return err
	}
	return i.done(nodes)
}

func (i *importer) done(nodes *zkimport.Copy) error {
	if err := i.finish(i.ctx); err != nil {
		return fmt.Errorf("%w%s", err, i.left())
	}
	i.noteQuotas(nodes)
	verdict := "both sides agree"
	if i.incomplete {
		verdict = "the files may be incomplete"
	} else if i.kindsLost {
		verdict += ", except that any container and TTL nodes are now persistent"
	}
	_, err := fmt.Fprintf(i.out, "Imported %s up to zxid %v; %s\n", nodesText(int64(nodes.Len())), nodes.Zxid, verdict)
	return err
}

var nextPath = regexp.MustCompile(`\s*,\s*/`)

// splitPaths splits values such as "/a, /b". A comma that no slash follows is part of a node's name.
func splitPaths(values []string) (paths []string) {
	for _, value := range values {
		for at := nextPath.FindStringIndex(value); at != nil; at = nextPath.FindStringIndex(value) {
			paths, value = append(paths, value[:at[0]]), value[at[1]-1:]
		}
		paths = append(paths, value)
	}
	return paths
}

// check applies --skip, and fails if any remaining node cannot be imported.
func (i *importer) check(c *cli.Context, nodes *zkimport.Copy) error {
	for _, path := range splitPaths(c.StringSlice("skip")) {
		if !strings.HasPrefix(path, "/") || len(path) > 1 && strings.HasSuffix(path, "/") {
			return usageError{fmt.Errorf("--skip: want the path of a node, such as /app, not %q", path)}
		}
		nodes.Skip(path)
	}
	problems, count := nodes.Problems(importShown)
	if err := i.report(problems, count, "cannot be imported, so nothing was written; leave them out with --skip PATH, or change them in ZooKeeper"); err != nil {
		return err
	}
	if err := i.checkQuotaPermission(nodes); err != nil {
		return err
	}
	return i.checkUser(nodes)
}

// checkUser fails if some nodes have ACLs and the user is not an administrator. The final
// comparison must be able to read every imported node.
func (i *importer) checkUser(nodes *zkimport.Copy) error {
	protected := nodes.Protected()
	if protected == 0 {
		return nil
	}
	_, _, err := i.cluster.Exists(i.ctx, access.Root) // succeeds only for administrators
	if errors.Is(err, client.ErrNoAuth) {
		return fmt.Errorf("%s with access control lists, which only an administrator can compare, so nothing was written; log in with --user and --password-file, "+
			"for example as the user in the servers' --super-user-file", nodesText(int64(protected)))
	}
	return err
}

// write writes the nodes to the cluster, then reads them back and compares them with the copy.
func (i *importer) write(nodes *zkimport.Copy) error {
	if nodes.Ephemerals > 0 {
		i.note("Left out: ephemeral nodes, %d of %d sessions", nodes.Ephemerals, nodes.Sessions)
	}
	all := nodes.Len()
	i.note("Writing %s", nodesText(int64(all)))
	i.writing = true
	var err error
	i.finish, err = nodes.Stage(i.ctx, i.cluster, func(n int) { i.progress.print(func() string { return fmt.Sprintf("%d of %d nodes", n, all) }) })
	switch {
	case errors.Is(err, client.ErrNotEmpty):
		return errors.New("the cluster already contains nodes: import into a new one, or delete them first (cox deleteall PATH)")
	case err != nil:
		return fmt.Errorf("%w%s", err, i.left())
	}
	i.note("Comparing")
	differences, count, err := nodes.Compare(i.ctx, i.cluster, importShown)
	if err != nil {
		return fmt.Errorf("all nodes were written, but not compared: %w", err)
	}
	return i.report(differences, count, "different in the cluster and in ZooKeeper")
}

// report prints first, the first few of count problems, and returns an error if count is not zero.
func (i *importer) report(first []zkimport.Problem, count int, what string) error {
	for _, p := range first {
		i.note("%v", p)
	}
	if count == 0 {
		return nil
	}
	return fmt.Errorf("%s: %s", nodesText(int64(count)), what)
}
