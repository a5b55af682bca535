package main

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// Certificate lifetimes.
const (
	authorityLifetime   = 10 * 365 * 24 * time.Hour
	certificateLifetime = 365 * 24 * time.Hour
)

// clientsCA and raftCA are the base names of the CAs' .pem and .key files.
const (
	clientsCA = "ca"
	raftCA    = "raft-ca"
)

func tlsCommand() *cli.Command {
	return &cli.Command{
		Name:  "tls",
		Usage: "create server and client certificates",
		Description: `Create certificates for three servers, listing every name and IP address that
clients and peers use to reach them:

   coxswain tls init certs --server 1=a.example.org,10.0.0.1 \
       --server 2=b.example.org --server 3=c.example.org

Create a client certificate for the user alice:

   coxswain tls client certs alice

Existing files are never overwritten, and existing CAs are reused. Run init
again to add a server, or to renew its certificates after moving the old
files away. Both commands need the CA keys in DIR: if you keep them offline,
put them back first.`,
		Subcommands: []*cli.Command{
			{
				Name: "init", Usage: "create the CAs and server certificates", ArgsUsage: "DIR",
				Flags: []cli.Flag{
					&cli.StringSliceFlag{Name: "server", Usage: "server ID with its names and IP addresses, as `NUMBER=HOST,…`; repeat for each server"},
					&cli.StringFlag{Name: "stateful-set", Usage: "instead of --server, cover all pods of the Helm release `NAMESPACE/NAME`; append ,HOST for more names"},
				},
				OnUsageError: wrongUsage, Action: initTLS,
			},
			{
				Name: "client", Usage: "create a client certificate", ArgsUsage: "DIR USER",
				OnUsageError: wrongUsage, Action: newClientCertificate,
			},
		},
	}
}

// serverHosts are the names and IP addresses of one server.
type serverHosts struct {
	id    uint64
	hosts []string
}

// parseServerHosts parses the --server values, which are already split at commas.
func parseServerHosts(parts []string) ([]serverHosts, error) {
	var all []serverHosts
	known := map[uint64]bool{}
	for _, part := range parts {
		host := strings.TrimSpace(part)
		if number, first, ok := strings.Cut(host, "="); ok {
			id, err := serverID(number)
			if err != nil {
				return nil, fmt.Errorf("--server %s: %w", part, err)
			}
			if known[id] {
				return nil, fmt.Errorf("--server: server %d is named twice", id)
			}
			known[id], host = true, first
			all = append(all, serverHosts{id: id})
		}
		if len(all) == 0 || host == "" || net.ParseIP(host) == nil && strings.ContainsAny(host, ":/ ") {
			return nil, fmt.Errorf("--server %s: want NUMBER=HOST,… with names and IP addresses, without ports", part)
		}
		last := &all[len(all)-1]
		last.hosts = append(last.hosts, host)
	}
	return all, nil
}

func initTLS(c *cli.Context) error {
	var parts []string
	for _, value := range c.StringSlice("server") {
		parts = append(parts, strings.Split(value, ",")...)
	}
	if c.IsSet("stateful-set") {
		pods, err := podServers(c.String("stateful-set"))
		if err != nil {
			return usageError{err}
		}
		parts = append(parts, pods...)
	}
	servers, err := parseServerHosts(parts)
	if err != nil {
		return usageError{err}
	}
	if c.NArg() != 1 || len(servers) == 0 {
		return usageError{errors.New("usage: coxswain tls init DIR --server 1=HOST,… --server 2=HOST,…")}
	}
	dir := c.Args().First()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	files := tlsfiles.NewFiles{}
	clients, err := authority(dir, clientsCA, "coxswain clients and servers", files)
	if err != nil {
		return err
	}
	raft, err := authority(dir, raftCA, "coxswain raft", files)
	if err != nil {
		return err
	}
	for _, s := range servers {
		name := fmt.Sprintf("server-%d", s.id)
		if err := issue(clients, files, name, tlsfiles.Certificate{Name: name, Hosts: s.hosts, Usages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}); err != nil {
			return err
		}
		both := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
		if err := issue(raft, files, fmt.Sprintf("raft-%d", s.id), tlsfiles.Certificate{Name: name, Hosts: s.hosts, Usages: both}); err != nil {
			return err
		}
	}
	if err := files.Write(dir); err != nil {
		return err
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{clientsCA + ".pem", raftCA + ".pem"} {
		if files[name] != nil {
			fmt.Fprintf(c.App.ErrWriter, "Created a new CA, %s. Existing servers and clients do not trust it.\n", in(name))
		}
	}
	if c.IsSet("stateful-set") {
		servers = nil // do not print the flags for each server, which the Helm chart sets
	}
	for _, s := range servers {
		fmt.Fprintf(c.App.Writer, "Server %d (%s):\n  --tls-cert %s --tls-key %s --tls-client-ca %s\n  --raft-cert %s --raft-key %s --raft-ca %s\n", s.id, strings.Join(s.hosts, ", "),
			in(fmt.Sprintf("server-%d.pem", s.id)), in(fmt.Sprintf("server-%d.key", s.id)), in(clientsCA+".pem"),
			in(fmt.Sprintf("raft-%d.pem", s.id)), in(fmt.Sprintf("raft-%d.key", s.id)), in(raftCA+".pem"))
	}
	fmt.Fprintf(c.App.Writer, "Valid until %s. Keep %s and %s off the servers: they sign new certificates.\n",
		validUntil(clients, raft), in(clientsCA+".key"), in(raftCA+".key"))
	return nil
}

func newClientCertificate(c *cli.Context) error {
	if c.NArg() != 2 {
		return usageError{errors.New("usage: coxswain tls client DIR USER")}
	}
	dir, user := c.Args().Get(0), c.Args().Get(1)
	if user == "" || user[0] == '.' || strings.ContainsAny(user, "/\\\x00") {
		return usageError{fmt.Errorf("invalid user name %q: it is used as a file name, so it cannot contain a slash or start with a dot", user)}
	}
	a, err := loadAuthority(dir, clientsCA)
	if err != nil {
		return err
	}
	files, name := tlsfiles.NewFiles{}, "client-"+user
	if err := issue(a, files, name, tlsfiles.Certificate{Name: user, Usages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		return err
	}
	if err := files.Write(dir); err != nil {
		return err
	}
	fmt.Fprintf(c.App.Writer, "User %s, valid until %s:\n  cox --ca %s --cert %s --key %s\n", user, validUntil(a),
		filepath.Join(dir, clientsCA+".pem"), filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key"))
	return nil
}

// validUntil describes the expiry of a new certificate, which cannot outlast its CA.
func validUntil(authorities ...*tlsfiles.Authority) string {
	expiry, reason := time.Now().Add(certificateLifetime), ""
	for _, a := range authorities {
		if a.Cert.NotAfter.Before(expiry) {
			expiry, reason = a.Cert.NotAfter, ", when the CA expires"
		}
	}
	return expiry.Format(time.DateOnly) + reason
}

// errNoAuthority means that both files of a CA are missing.
var errNoAuthority = errors.New("use the directory in which coxswain tls init created the cluster's CA")

// loadAuthority reads the named CA in dir. Its errors never suggest creating a new CA, because that
// would lock out a running cluster's clients.
func loadAuthority(dir, name string) (*tlsfiles.Authority, error) {
	cert, key := filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key")
	switch {
	case missing(cert) && missing(key):
		return nil, fmt.Errorf("%s and its key are missing; %w", cert, errNoAuthority)
	case missing(key):
		return nil, fmt.Errorf("the CA key %s is missing; put it back to sign certificates, and keep %s", key, cert)
	case missing(cert):
		return nil, fmt.Errorf("the CA certificate %s is missing; copy it back from a server, and keep %s", cert, key)
	}
	a, err := tlsfiles.LoadAuthority(cert, key)
	if err == nil && time.Now().After(a.Cert.NotAfter) {
		return nil, fmt.Errorf("the CA %s expired on %s; follow Rotating a CA in docs/security.md", cert, a.Cert.NotAfter.Format(time.DateOnly))
	}
	return a, err
}

func missing(file string) bool {
	_, err := os.Lstat(file)
	return errors.Is(err, fs.ErrNotExist)
}

// authority returns the named CA in dir. If neither of its files exists, it adds a new CA to files.
func authority(dir, name, subject string, files tlsfiles.NewFiles) (*tlsfiles.Authority, error) {
	a, err := loadAuthority(dir, name)
	if !errors.Is(err, errNoAuthority) {
		return a, err
	}
	if a, err = tlsfiles.NewAuthority(subject, authorityLifetime); err != nil {
		return nil, err
	}
	files[name+".pem"], files[name+".key"], err = a.PEM()
	return a, err
}

// issue signs a new certificate with a, and adds it and its key to files as name.pem and name.key.
func issue(a *tlsfiles.Authority, files tlsfiles.NewFiles, name string, c tlsfiles.Certificate) (err error) {
	c.Lifetime = certificateLifetime
	files[name+".pem"], files[name+".key"], err = a.Issue(c)
	return err
}
