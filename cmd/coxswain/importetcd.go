package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/etcdimport"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/network/addr"
)

// etcdImportFlags returns the flags of an import from etcd.
func etcdImportFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "from-etcd", Usage: "read from the etcd server at `HOST:PORT`, which may start with http:// or https://"},
		&cli.StringFlag{Name: "etcd-ca", Usage: "verify etcd with the CA in `FILE`"},
		&cli.StringFlag{Name: "etcd-cert", Usage: "connect to etcd with the client certificate in `FILE`"},
		&cli.StringFlag{Name: "etcd-key", Usage: "private key `FILE` for --etcd-cert"},
		&cli.StringFlag{Name: "etcd-auth-file", Usage: "log in to etcd with the first line of `FILE` (user:password); the user needs the role root"},
		&cli.StringFlag{Name: "namespace", Usage: "import etcd into the namespace `NAME`"},
		&cli.BoolFlag{Name: "drop-unsupported", Usage: "leave out the etcd grants, roles and users that cannot be copied"},
		&cli.BoolFlag{Name: "allow-wider-access", Usage: "import even if that gives clients access to etcd keys that they cannot use now"},
	}
}

// etcdConfig returns the configuration for the etcd server to import.
func etcdConfig(c *cli.Context) (config etcdimport.Config, err error) {
	if first, _, list := strings.Cut(c.String("from-etcd"), ","); list {
		return config, fmt.Errorf("--from-etcd: one etcd server is enough; pass only %q", first)
	}
	from, secure := strings.CutPrefix(strings.TrimSuffix(c.String("from-etcd"), "/"), "https://")
	from, plain := strings.CutPrefix(from, "http://")
	if config.Addr, err = addr.Parse(from); err != nil {
		return config, fmt.Errorf("--from-etcd: %w", err)
	}
	config.TLS, err = client.LoadTLS(c.String("etcd-ca"), c.String("etcd-cert"), c.String("etcd-key"))
	switch {
	case err != nil:
		return config, fmt.Errorf("--etcd-ca, --etcd-cert and --etcd-key: %w", err)
	case plain && config.TLS != nil:
		return config, errors.New("--etcd-ca and --etcd-cert cannot be used with an http:// address")
	case config.TLS != nil:
		config.TLS.MinVersion = tls.VersionTLS12 // the newest that etcd supports before 3.5.8
	case secure:
		config.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if !c.IsSet("etcd-auth-file") {
		return config, nil
	}
	line, err := readCredentials(c.String("etcd-auth-file"))
	if err != nil {
		return config, fmt.Errorf("--etcd-auth-file: %w", err)
	}
	var ok bool
	if config.User, config.Password, ok = strings.Cut(line, ":"); !ok || config.User == "" {
		return config, errors.New("--etcd-auth-file: the first line must be user:password")
	}
	if host, _, _ := net.SplitHostPort(config.Addr); config.TLS == nil && host != "" && !addr.IsLoopback(host) && !c.Bool("insecure-login") {
		return config, errors.New("the password would be sent to etcd without TLS; set --etcd-ca, or allow it with --insecure-login")
	}
	return config, nil
}

// An etcdImporter holds the state of an import from etcd.
type etcdImporter struct {
	*importer
	flags  *cli.Context
	config etcdimport.Config
	source *etcdimport.Source

	snapshot *etcdimport.Snapshot
	plan     *etcdimport.Plan
	accounts *etcdimport.Accounts // nil if access is neither checked nor copied
}

// fromEtcd imports the keys, leases, users and roles of a running etcd.
func (i *importer) fromEtcd(c *cli.Context) (err error) {
	e := &etcdImporter{importer: i, flags: c}
	if e.config, err = etcdConfig(c); err != nil {
		return usageError{err}
	}
	if slices.Contains(c.StringSlice("skip"), "") {
		return usageError{errors.New("--skip: a prefix is empty")}
	}
	if err := etcdimport.Ready(i.ctx, i.cluster, c.String("namespace")); err != nil {
		return err
	}
	if err := i.checkNotAwaitingZooKeeper(); err != nil {
		return err
	}
	if e.source, err = etcdimport.Dial(e.config); err != nil {
		return err
	}
	defer e.source.Close()
	if !c.Bool("programs-stopped") {
		// Fail, and let the operator set passwords, before the clients are stopped.
		if err := e.prepare(); err != nil {
			return err
		}
		i.note("Now stop all programs that use etcd, then press Enter")
		if err := i.awaitEnter(i.ctx.Err); err != nil {
			return err
		}
	}
	if err := e.prepare(); err != nil {
		return err
	}
	if err := e.copy(); err != nil {
		return fmt.Errorf("%w; the import is unfinished, so run it again before you use its keys", err)
	}
	revisions := "with their revisions"
	if e.plan.Renumbered {
		revisions = "with new revisions in the same order"
	}
	_, err = fmt.Fprintf(i.out, "Imported %s and %s into %s at etcd's revision %d, %s; both sides agree\n",
		countText(e.plan.Keys, "key"), countText(e.plan.Leases, "lease"), e.plan.Root(), e.snapshot.Revision, revisions)
	return err
}

// checkNotAwaitingZooKeeper fails if the cluster waits for ZooKeeper's data. The etcd keys would end
// that wait, and only an empty cluster can import ZooKeeper.
func (i *importer) checkNotAwaitingZooKeeper() error {
	cluster, err := client.Health(i.ctx, i.target)
	if err != nil {
		return err
	}
	for _, s := range cluster.Servers {
		if s.Report != nil && s.Report.Unimported {
			return fmt.Errorf("server %d has ZooKeeper data that must be imported first; see cox status", s.ID)
		}
	}
	return nil
}

// prepare reads etcd, checks that all of it can be imported, and copies its users and roles.
func (e *etcdImporter) prepare() (err error) {
	e.note("Reading %s for %s", e.config.Addr, keyspace.Root(e.flags.String("namespace")))
	e.snapshot, e.plan, e.accounts = nil, nil, nil // free the earlier copy
	e.snapshot, err = e.source.Read(e.ctx, func(n int) { e.progress.print(func() string { return countText(n, "key") }) })
	if errors.Is(err, etcdimport.ErrNotRoot) {
		return fmt.Errorf("%w; use --etcd-auth-file, or --etcd-cert with such a user's certificate", err)
	} else if err != nil {
		return fmt.Errorf("reading etcd at %s: %w", e.config.Addr, err)
	}
	if len(e.snapshot.Keys) == 0 {
		e.note("etcd has no v3 keys. Data in its v2 store is not copied")
	}
	if left := e.snapshot.Skip(e.skipped); left > 0 {
		e.note("Skipping %s", countText(left, "key"))
	}
	if e.plan, err = etcdimport.Inspect(e.ctx, e.cluster, e.flags.String("namespace"), e.snapshot); err != nil {
		return err
	}
	if e.list(e.plan.Problems) {
		return fmt.Errorf("%s, so no key was written; leave keys out with --skip PREFIX, or import into an empty --namespace",
			countText(len(e.plan.Problems), "problem"))
	}
	if e.plan.Renumbered {
		e.note("%s already has keys, so the imported keys get new revisions in the same order", e.plan.Root())
	}
	if err := e.checkAccess(); err != nil || e.accounts == nil || e.snapshot.Auth == nil {
		return err
	}
	if err := e.accounts.Write(e.ctx); err != nil {
		return fmt.Errorf("copying users and roles: %w", err)
	}
	users, roles := e.accounts.Len()
	e.note("Copied %s and %s", countText(users, "user"), countText(roles, "role"))
	if names := e.accounts.NeedPasswords; len(names) > 0 {
		e.note("etcd does not reveal passwords. Unless they log in with a certificate, run cox user password NAME for: %s", strings.Join(names, ", "))
	}
	return nil
}

func (e *etcdImporter) skipped(key string) bool {
	return slices.ContainsFunc(e.flags.StringSlice("skip"), func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// checkAccess sets e.accounts, and fails if the import would change who can use a key.
func (e *etcdImporter) checkAccess() error {
	who, err := e.cluster.WhoAmI(e.ctx)
	if err != nil {
		return err
	}
	hasUsers, allowed := e.snapshot.Auth != nil, e.flags.Bool("allow-wider-access")
	protected := hasUsers || e.flags.IsSet("etcd-cert")
	switch open := !who.LoginRequired && e.flags.String("namespace") == ""; {
	case open && !allowed && protected:
		return errors.New("etcd needs a login or a certificate, but the cluster does not, so no key was written; " +
			"run cox access required first, or pass --allow-wider-access")
	case open && hasUsers:
		e.note("The cluster does not require logins, so etcd's users and roles are not copied")
		return nil
	case open, !protected:
		return nil
	}
	if e.accounts, err = e.plan.Accounts(e.ctx, who.User); err != nil {
		return err
	}
	e.list(e.accounts.Notes)
	if e.list(e.accounts.Unsupported) && !e.flags.Bool("drop-unsupported") {
		return errors.New("these permissions cannot be copied, so no key was written; change them, or leave them out with --drop-unsupported")
	}
	if e.list(e.accounts.Wider) && !allowed {
		return errors.New("the import would widen access, so no key was written; narrow these roles, import into a new --namespace, or pass --allow-wider-access")
	}
	return nil
}

// copy writes the keys and leases, and verifies both clusters.
func (e *etcdImporter) copy() error {
	if e.plan.Repeated {
		e.note("Replacing an unfinished import")
	}
	e.note("Writing %s and %s", countText(e.plan.Keys, "key"), countText(e.plan.Leases, "lease"))
	e.writing = true
	all := e.plan.Keys + e.plan.Leases
	if err := e.plan.Write(e.ctx, func(n int) { e.progress.print(func() string { return fmt.Sprintf("%d of %d", n, all) }) }); err != nil {
		return err
	}
	e.note("Comparing")
	differences, err := e.plan.Compare(e.ctx)
	if err != nil {
		return err
	}
	if e.list(differences) {
		return fmt.Errorf("the cluster and etcd have %s", countText(len(differences), "difference"))
	}
	if err := e.source.Check(e.ctx, e.snapshot, e.skipped); errors.Is(err, etcdimport.ErrChanged) {
		return fmt.Errorf("%w; stop all of its clients", err)
	} else if err != nil {
		return fmt.Errorf("checking etcd at %s: %w", e.config.Addr, err)
	}
	return e.plan.Finish(e.ctx)
}

// list prints the first lines, and reports whether there are any.
func (e *etcdImporter) list(lines []string) bool {
	for _, line := range lines[:min(len(lines), importShown)] {
		e.note("%s", line)
	}
	if more := len(lines) - importShown; more > 0 {
		e.note("and %d more", more)
	}
	return len(lines) > 0
}
