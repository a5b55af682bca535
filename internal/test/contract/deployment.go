package contract

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// The users of a Deployment.
const (
	Administrator = "administrator"
	Confined      = "confined"
	Member        = "member"  // of Namespace
	Limited       = "limited" // has a SASL password; a test creates the user and its namespace
)

// Namespace is the namespace of Member.
const Namespace = "pay"

// The subtrees that Confined may use. They also exist inside Namespace.
const (
	DataRoot     = "/team"
	LockRoot     = "/locks/team"
	ElectionRoot = "/elections/team"
	EtcdRoot     = "/etcd"
	KeysRoot     = EtcdRoot + "/keys" // its children are reachable over every protocol
)

// credentialLifetime outlasts the longest soak test.
const credentialLifetime = 365 * 24 * time.Hour

// Deployment holds the certificates, addresses and users of a secured cluster.
type Deployment struct {
	Endpoints []Endpoint
	Tokens    map[string]client.Secret // by user; set by Secure

	// ShortHistory tells that the servers may not retain the changes that a reconnecting watch has missed.
	ShortHistory bool

	namespace string // that clients are rooted in, if any
	cox, dir  string
	tls       *tls.Config
	password  string // of the super user and the SASL users
}

// NewDeployment writes credentials to dir, and modifies places so that their servers use them and
// serve all protocols. cox is the path of that program.
func NewDeployment(cox, dir string, places []process.Place) (*Deployment, error) {
	d := &Deployment{Tokens: map[string]client.Secret{}, cox: cox, dir: dir, password: rand.Text()}
	var hosts []string
	for i, place := range places {
		host, _, err := net.SplitHostPort(place.Client)
		if err != nil {
			return nil, err
		}
		addrs, err := FreeAddrs(host, 3)
		if err != nil {
			return nil, err
		}
		hosts = append(hosts, host)
		d.Endpoints = append(d.Endpoints, Endpoint{place.Client, addrs[0], addrs[1], addrs[2]})
		places[i].Through = append(slices.Clone(place.Through), "env",
			"COXSWAIN_ZOOKEEPER_ADDR="+addrs[0], "COXSWAIN_HTTP_ADDR="+addrs[1], "COXSWAIN_ETCD_ADDR="+addrs[2],
			"COXSWAIN_ZOOKEEPER_JAAS_FILE="+d.file("jaas"), "COXSWAIN_ZOOKEEPER_MIN_SESSION_TIMEOUT=1s",
			"COXSWAIN_TLS_CERT="+d.file("tls-cert"), "COXSWAIN_TLS_KEY="+d.file("tls-key"),
			"COXSWAIN_RAFT_CERT="+d.file("raft-cert"), "COXSWAIN_RAFT_KEY="+d.file("raft-key"),
			"COXSWAIN_RAFT_CA="+d.file("raft-ca"), "COXSWAIN_SUPER_USER_FILE="+d.file("super-user"),
			"COXSWAIN_TLS_ALLOW_PLAINTEXT=true") // process.Cluster polls the admin port without TLS
	}
	jaas := fmt.Appendf(nil, "Server { DigestLoginModule required user_%s=%q user_%s=%[2]q user_%[4]s=%[2]q user_%[5]s=%[2]q; };",
		Administrator, d.password, Confined, Member, Limited)
	err := errors.Join(d.issue("tls", hosts), d.issue("raft", hosts), d.write("jaas", jaas),
		d.write("super-user", []byte("root:"+d.password)))
	if err != nil {
		return nil, err
	}
	d.tls, err = client.LoadTLS(d.file("tls-ca"), "", "")
	return d, err
}

// FreeAddrs returns n addresses on host whose ports no other test uses.
func FreeAddrs(host string, n int) ([]string, error) {
	addrs, err := ports.Free(n)
	for i, addr := range addrs {
		_, port, _ := net.SplitHostPort(addr) // Free returns HOST:PORT
		addrs[i] = net.JoinHostPort(host, port)
	}
	return addrs, err
}

func (d *Deployment) file(name string) string { return filepath.Join(d.dir, name) }

func (d *Deployment) write(name string, data []byte) error {
	return os.WriteFile(d.file(name), data, 0o600)
}

// issue writes a new CA and one certificate for all hosts.
func (d *Deployment) issue(name string, hosts []string) error {
	authority, err := tlsfiles.NewAuthority(name+" CA", credentialLifetime)
	if err != nil {
		return err
	}
	cert, key, err := authority.Issue(tlsfiles.Certificate{
		Name: name, Hosts: hosts, Lifetime: credentialLifetime,
		Usages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return err
	}
	ca, _, err := authority.PEM()
	return errors.Join(err, d.write(name+"-ca", ca), d.write(name+"-cert", cert), d.write(name+"-key", key))
}

// Secure creates the users and their subtrees in a new cluster, and makes it require a login.
func (d *Deployment) Secure(ctx context.Context, cluster *process.Cluster) (err error) {
	root, err := client.Dial(ctx, client.Config{
		Servers: cluster.Addrs(), TLS: d.tls, User: "root", Password: client.NewSecret(d.password),
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, root.Close(ctx)) }()
	if err := admin.NamespacesOf(root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: Namespace}}); err != nil {
		return err
	}
	var grants []access.Grant
	for _, path := range []string{DataRoot, LockRoot, ElectionRoot, EtcdRoot, KeysRoot} {
		inside := access.NamespacePath(Namespace) + path
		if _, err := root.Multi(ctx, client.CreateOp(path, nil, client.Parents()), client.CreateOp(inside, nil, client.Parents())); err != nil {
			return err
		}
		grants = append(grants, access.Grant{Perms: access.All &^ access.Admin, Pattern: path})
	}
	if err := admin.RolesOf(root).Put(ctx, "team", grants...); err != nil {
		return err
	}
	users := admin.UsersOf(root)
	for user, role := range map[string]string{Administrator: "admin", Confined: "team", Member: Namespace} {
		if err := users.Put(ctx, user, role); err != nil {
			return err
		}
		if d.Tokens[user], err = users.NewToken(ctx, user, "default", credentialLifetime); err != nil {
			return err
		}
	}
	return admin.Require(ctx, root, true)
}

// DialAdministrator opens a native session as Administrator.
func (d *Deployment) DialAdministrator(ctx context.Context, config client.Config) (*client.Client, error) {
	config.Servers, config.TLS, config.Token = nativeAddrs(d.Endpoints), d.tls, d.Tokens[Administrator]
	config.DisableRenewal = true // a lost session must not go unnoticed
	return client.Dial(ctx, config)
}

// From returns all endpoints, starting with the ith (modulo their number).
func (d *Deployment) From(i int) []Endpoint {
	i %= len(d.Endpoints)
	return slices.Concat(d.Endpoints[i:], d.Endpoints[:i])
}
