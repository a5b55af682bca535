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

	"github.com/coxswain-io/coxswain/internal/tlsfiles"
)

// How long certificates are valid.
const (
	authorityLifetime   = 10 * 365 * 24 * time.Hour
	certificateLifetime = 365 * 24 * time.Hour
)

// clientsCA and raftCA are the names of the authorities' files, without .pem and .key.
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
files away.`,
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

// parseServerHosts parses the values of --server, which the library has split at their commas.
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
	parts := c.StringSlice("server")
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
	if c.IsSet("stateful-set") {
		servers = nil // the chart sets these flags
	}
	for _, s := range servers {
		fmt.Fprintf(c.App.Writer, "Server %d (%s):\n  --tls-cert %s --tls-key %s --tls-client-ca %s\n  --raft-cert %s --raft-key %s --raft-ca %s\n", s.id, strings.Join(s.hosts, ", "),
			in(fmt.Sprintf("server-%d.pem", s.id)), in(fmt.Sprintf("server-%d.key", s.id)), in(clientsCA+".pem"),
			in(fmt.Sprintf("raft-%d.pem", s.id)), in(fmt.Sprintf("raft-%d.key", s.id)), in(raftCA+".pem"))
	}
	fmt.Fprintf(c.App.Writer, "Valid until %s. Keep %s and %s off the servers: they sign new certificates.\n",
		time.Now().Add(certificateLifetime).Format(time.DateOnly), in(clientsCA+".key"), in(raftCA+".key"))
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
	a, err := tlsfiles.LoadAuthority(filepath.Join(dir, clientsCA+".pem"), filepath.Join(dir, clientsCA+".key"))
	if err != nil {
		return fmt.Errorf("%w; create the CA with coxswain tls init", err)
	}
	files, name := tlsfiles.NewFiles{}, "client-"+user
	if err := issue(a, files, name, tlsfiles.Certificate{Name: user, Usages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		return err
	}
	if err := files.Write(dir); err != nil {
		return err
	}
	fmt.Fprintf(c.App.Writer, "User %s, valid until %s:\n  cox --ca %s --cert %s --key %s\n", user, time.Now().Add(certificateLifetime).Format(time.DateOnly),
		filepath.Join(dir, clientsCA+".pem"), filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key"))
	return nil
}

// authority returns the authority of that name in dir, or a new one, whose files it adds.
func authority(dir, name, subject string, files tlsfiles.NewFiles) (*tlsfiles.Authority, error) {
	a, err := tlsfiles.LoadAuthority(filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key"))
	if !errors.Is(err, fs.ErrNotExist) {
		return a, err
	}
	if a, err = tlsfiles.NewAuthority(subject, authorityLifetime); err != nil {
		return nil, err
	}
	files[name+".pem"], files[name+".key"], err = a.PEM()
	return a, err
}

// issue adds the files of a new certificate.
func issue(a *tlsfiles.Authority, files tlsfiles.NewFiles, name string, c tlsfiles.Certificate) (err error) {
	c.Lifetime = certificateLifetime
	files[name+".pem"], files[name+".key"], err = a.Issue(c)
	return err
}
