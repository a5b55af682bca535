package tlsfiles

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
)

// Files are the paths of PEM, PKCS #12 or JKS files. A key store is both Cert and Key.
type Files struct {
	CA   string // CA certificates for verifying peers
	Cert string // this side's certificate, followed by any intermediates
	Key  string // private key for Cert

	CAPassword, KeyPassword string // passwords of PKCS #12 and JKS files
}

const (
	// retryInterval is how often rejected files are tried again. They may become valid or readable
	// without being modified.
	retryInterval = time.Minute
	// hostsMax limits how many host names are remembered. With a wildcard certificate, clients
	// could use any number of them.
	hostsMax = 64
	// refreshWait is how long a handshake waits for the files before it uses their previous content.
	refreshWait = time.Second
)

// Credentials hold the certificate, key and CAs of a port, and reload them when their files change.
type Credentials struct {
	files    Files
	port     string // name for log messages, such as "raft port"
	peerHost string // advertised host of the raft port; empty for other ports
	log      zerolog.Logger

	reading  sync.Mutex   // held during file access, which may hang; acquired before mu
	stamps   [3]fileStamp // the files' state at the latest load attempt, successful or not
	rejected time.Time    // time of the latest attempt if it failed; otherwise zero
	overdue  atomic.Int32 // running refreshes that have exceeded refreshWait

	mu     sync.Mutex
	loaded *bundle
	hosts  []string // host names by which clients have reached this port
}

// A fileStamp detects changes to a file without reading it.
type fileStamp struct {
	modified time.Time
	size     int64
}

// Load reads the TLS files of a port. port names it in log messages. Without a CA file, there is no
// pool for verifying peer certificates.
func Load(files Files, port string, log zerolog.Logger) (*Credentials, error) {
	return load(files, port, "", log)
}

// LoadZooKeeper is Load for the ZooKeeper ports, whose Java clients also accept a host name in the
// certificate's common name.
func LoadZooKeeper(files Files, log zerolog.Logger) (*Credentials, error) {
	return load(files, zooKeeperPort, "", log)
}

const zooKeeperPort = "ZooKeeper port"

// LoadRaft is Load for the raft port, whose certificate must also be valid for the host of the
// advertised addr, for client authentication, and under its own CA.
func LoadRaft(files Files, addr string, log zerolog.Logger) (*Credentials, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	return load(files, "raft port", host, log)
}

func load(files Files, port, peerHost string, log zerolog.Logger) (c *Credentials, err error) {
	c = &Credentials{files: files, port: port, peerHost: peerHost, log: log}
	c.stamps = c.stat()
	if c.loaded, err = readBundle(files); err != nil {
		return nil, err
	}
	// Only log an invalid certificate. The server's other ports may still work, and it loads
	// corrected files without a restart.
	if err := c.Validate(); err != nil {
		log.Error().Err(err).Msgf("TLS handshakes on the %s will fail", port)
	}
	return c, nil
}

// Validate returns why handshakes with the certificate in use would fail.
func (c *Credentials) Validate() error { return c.validate(c.current()) }

func (c *Credentials) validate(b *bundle) error {
	return b.validate(c.peerHost, c.port == zooKeeperPort)
}

// LegacyWarnings returns warnings about certificates that Java programs accept but other programs
// may reject.
func (c *Credentials) LegacyWarnings() (warnings []string) {
	b := c.current()
	if len(hosts(b.cert.Leaf)) == 0 {
		warnings = append(warnings, b.files.Cert+" has no subject alternative names; Java clients accept its common name, but others may not")
	}
	signedWithSHA1 := func(cert *x509.Certificate) bool {
		return slices.Contains([]x509.SignatureAlgorithm{x509.SHA1WithRSA, x509.ECDSAWithSHA1, x509.DSAWithSHA1}, cert.SignatureAlgorithm)
	}
	if known := slices.Concat(b.presented, b.authorities); b.pool != nil && slices.ContainsFunc(known, signedWithSHA1) {
		warnings = append(warnings, b.describe(known[slices.IndexFunc(known, signedWithSHA1)])+
			" is signed with SHA-1; if clients' certificates are too, they are rejected and must be reissued")
	}
	return warnings
}

// ServerConfig returns a TLS 1.3 configuration for accepted connections. If verify is not nil, it
// runs after the usual certificate verification and may reject the client.
func (c *Credentials) ServerConfig(auth tls.ClientAuthType, verify func(tls.ConnectionState) error) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		ClientAuth: auth,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			c.noteHost(hello)
			b := c.current()
			return &tls.Config{
				MinVersion:             tls.VersionTLS13,
				Certificates:           []tls.Certificate{b.cert},
				ClientAuth:             auth,
				ClientCAs:              b.pool,
				VerifyConnection:       verify,
				SessionTicketsDisabled: true, // every connection must present its certificate
			}, nil
		},
	}
}

// ClientConfig returns a configuration for dialing addr. The server's certificate must be signed by
// the CA and have the host of addr among its SANs.
func (c *Credentials) ClientConfig(addr string) (*tls.Config, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	b := c.current()
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{b.cert},
		RootCAs:      b.pool,
		ServerName:   host,
	}, nil
}

// Reload reads the files even if they appear unchanged. It returns an error if they are unusable.
func (c *Credentials) Reload() error {
	c.reading.Lock()
	defer c.reading.Unlock()
	c.stamps = c.stat()
	return c.replace()
}

// NotAfter returns the earliest expiry in the chain in use, including the CA.
func (c *Credentials) NotAfter() time.Time { return c.current().firstToExpire().NotAfter }

// Ends returns NotAfter and the time from which operators should be warned.
func (c *Credentials) Ends() (end, warn time.Time) {
	b := c.current()
	return b.firstToExpire().NotAfter, WarnFrom(b.required)
}

// FirstToExpire names the certificate that determines NotAfter.
func (c *Credentials) FirstToExpire() string {
	b := c.current()
	return b.describe(b.firstToExpire())
}

// CAExpiresFirst reports whether a CA certificate determines NotAfter.
func (c *Credentials) CAExpiresFirst() bool {
	b := c.current()
	return !b.firstToExpire().Equal(b.cert.Leaf)
}

// noteHost remembers by which of the certificate's names a client reached the server.
func (c *Credentials) noteHost(hello *tls.ClientHelloInfo) {
	host := hello.ServerName
	// A client that dials an IP address sends no server name, so use the address that it reached.
	if host == "" {
		host, _, _ = net.SplitHostPort(hello.Conn.LocalAddr().String())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.hosts) < hostsMax && !slices.Contains(c.hosts, host) && c.loaded.cert.Leaf.VerifyHostname(host) == nil {
		c.hosts = append(c.hosts, host)
	}
}

// current reloads the files if they have changed, and returns the newest usable content. If the
// file system hangs, it returns the content that was loaded before.
func (c *Credentials) current() *bundle {
	if c.overdue.Load() == 0 {
		c.refreshBriefly()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.loaded
}

// refreshBriefly starts a Refresh and waits at most refreshWait for it.
func (c *Credentials) refreshBriefly() {
	proceed := make(chan struct{})
	timeout := time.AfterFunc(refreshWait, func() {
		c.overdue.Add(1)
		close(proceed)
	})
	go func() {
		c.Refresh()
		if timeout.Stop() {
			close(proceed)
		} else {
			c.overdue.Add(-1)
		}
	}()
	<-proceed
}

// Refresh loads the files if they have changed. It blocks while their file system hangs.
func (c *Credentials) Refresh() {
	c.reading.Lock()
	defer c.reading.Unlock()
	if stamps := c.stat(); stamps != c.stamps || !c.rejected.IsZero() && time.Since(c.rejected) >= retryInterval {
		c.stamps = stamps
		_ = c.replace() // replace logs any error
	}
}

// replace loads the files if they are usable, and logs the result. The caller holds reading.
func (c *Credentials) replace() error {
	fresh, err := readBundle(c.files)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		err = c.checkReplacement(fresh)
	}
	if err != nil {
		c.rejected = time.Now()
		c.log.Error().Err(err).Str("ca", c.files.CA).Str("cert", c.files.Cert).Str("key", c.files.Key).
			Msgf("changed TLS files of the %s cannot be used; the previous ones stay in use", c.port)
		return fmt.Errorf("TLS files of the %s: %w", c.port, err)
	}
	c.loaded, c.rejected = fresh, time.Time{}
	c.hosts = slices.DeleteFunc(c.hosts, func(host string) bool { return fresh.cert.Leaf.VerifyHostname(host) != nil })
	c.log.Info().Str("cert", c.files.Cert).Time("valid_until", fresh.firstToExpire().NotAfter).
		Msgf("changed TLS files of the %s are in use", c.port)
	return nil
}

func (c *Credentials) checkReplacement(fresh *bundle) error {
	err := c.validate(fresh)
	switch {
	case c.validate(c.loaded) != nil:
		// The current files are already invalid, so accept the new ones even if they are invalid
		// too. Clients that tolerate the fault still need a renewed certificate.
		if err != nil {
			c.log.Error().Err(err).Msgf("TLS handshakes on the %s will fail", c.port)
		}
		return nil
	case err == nil && c.peerHost == "":
		return c.loaded.checkSuccessor(fresh, c.hosts)
	}
	return err
}

func (c *Credentials) stat() (stamps [3]fileStamp) {
	for i, name := range []string{c.files.CA, c.files.Cert, c.files.Key} {
		if info, err := os.Stat(name); err == nil {
			stamps[i] = fileStamp{modified: info.ModTime(), size: info.Size()}
		}
	}
	return stamps
}

// ForServers rejects a client certificate that is not also valid for server authentication. Cluster
// members use one certificate for both roles.
func ForServers(s tls.ConnectionState) error {
	if len(s.PeerCertificates) == 0 {
		return errors.New("no certificate")
	}
	cert := s.PeerCertificates[0]
	if allows(cert, x509.ExtKeyUsageServerAuth) {
		return nil
	}
	return fmt.Errorf("the certificate of %q is for clients only, not for a server", cert.Subject.CommonName)
}

// OpenToOthers reports whether the key file is world-readable.
func OpenToOthers(key string) bool {
	info, err := os.Stat(key)
	return err == nil && info.Mode().Perm()&0o004 != 0
}
