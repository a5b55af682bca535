package server

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/sasl"
	"github.com/coxswain-io/coxswain/server/internal/reaper"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// ZooKeeperConfig configures the ZooKeeper ports. Only TakeOver affects other protocols.
type ZooKeeperConfig struct {
	// SessionTimeoutMin and SessionTimeoutMax bound the timeouts of new sessions (default 4 s, as
	// in ZooKeeper's sample configuration, and 10 minutes).
	SessionTimeoutMin, SessionTimeoutMax time.Duration
	// ContainerGrace is how long a container that ZooKeeper clients use outlives its last child
	// (default 1 minute). ContainerUnused is how long such a container may wait for its first child
	// (default unlimited; at least 5 minutes). The leader's values apply.
	ContainerGrace, ContainerUnused time.Duration
	// ReadOnly serves stale reads without a quorum to clients that request read-only mode.
	ReadOnly bool
	// TakeOver rejects sessions of all protocols until the cluster has taken over from ZooKeeper.
	TakeOver bool
	// KeepWayBack derives the passwords of sessions opened after a take-over with
	// [session.ZooKeeperPassword] instead of choosing random ones, so that ZooKeeper accepts those
	// sessions if the migration is reversed.
	KeepWayBack bool
	// AwaitImport rejects ZooKeeper clients while the cluster has never had nodes or an import is
	// unfinished, if any server has an ImportCommand. That is the command that imports the
	// ZooKeeper data on the server's machine, and is empty if there is none. TakeOver overrides both.
	AwaitImport   bool
	ImportCommand string

	// SecureAddr opens a TLS-only port. It implies Plaintext.
	SecureAddr string
	// Plaintext accepts both plaintext and TLS on [Config].ZooKeeperAddr.
	Plaintext bool
	// TLS and CertOptional replace [Config].ClientTLS and ClientCertOptional if TLS.Cert is set.
	// TLS.Key defaults to TLS.Cert.
	TLS          TLSFiles
	CertOptional bool
	// TLSMinVersion is tls.VersionTLS12 (default) or tls.VersionTLS13.
	TLSMinVersion uint16
	// TLSCiphers, if set, further restricts TLS 1.2, which only uses ECDHE with an AEAD cipher.
	TLSCiphers []uint16

	// JAASFile enables SASL with the users or keytab in JAASSection (default "Server"). A client
	// whose SASL name is that of a cluster user is also logged in as that user.
	JAASFile, JAASSection string
	// KerberosRules are auth_to_local rules (default "DEFAULT"). KerberosRemoveHost and
	// KerberosRemoveRealm strip the host and the realm from principals that match a rule.
	KerberosRules                           string
	KerberosRemoveHost, KerberosRemoveRealm bool
	// RequiredSchemes, if set, lists authentication schemes. A client that sends a request without
	// an identity in at least one of them is disconnected.
	RequiredSchemes []string
	// SuperUsers are the sasl, x509 and digest identities that have administrator access.
	SuperUsers []access.ID

	sasl *sasl.Server // set by validate; nil without JAASFile
}

const (
	sessionTimeoutMin = session.MinTimeoutMS * time.Millisecond
	sessionTimeoutMax = session.MaxTimeoutMS * time.Millisecond
)

var modernCiphers = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

func (z *ZooKeeperConfig) validate(clientTLS consensus.TLSFiles) error {
	z.SessionTimeoutMin = cmp.Or(z.SessionTimeoutMin, 4*time.Second)
	z.SessionTimeoutMax = cmp.Or(z.SessionTimeoutMax, sessionTimeoutMax)
	z.ContainerGrace = cmp.Or(z.ContainerGrace, time.Minute)
	z.TLS.Key = cmp.Or(z.TLS.Key, z.TLS.Cert)
	switch {
	case z.ContainerGrace < 0:
		return errors.New("--zookeeper-container-grace must be positive")
	case z.ContainerUnused != 0 && z.ContainerUnused.Milliseconds() < znode.ContainerUnusedMS:
		return errors.New("--zookeeper-container-unused must be at least 5m, or 0 to keep unused containers")
	case !slices.IsSorted([]time.Duration{sessionTimeoutMin, z.SessionTimeoutMin, z.SessionTimeoutMax, sessionTimeoutMax}):
		return fmt.Errorf("want %v <= --zookeeper-min-session-timeout (%v) <= --zookeeper-max-session-timeout (%v) <= %v",
			sessionTimeoutMin, z.SessionTimeoutMin, z.SessionTimeoutMax, sessionTimeoutMax)
	case z.TLS.Cert == "" && (z.TLS.Key != "" || z.TLS.CA != "" || z.CertOptional):
		return errors.New("--zookeeper-tls-key, -client-ca and -client-auth require --zookeeper-tls-cert")
	case z.SecureAddr != "" && z.TLS.Cert == "" && clientTLS.Cert == "":
		return errors.New("--zookeeper-secure-addr requires --zookeeper-tls-cert or --tls-cert")
	}
	return z.validateLogins()
}

// ImportAdvice tells the operator how to end the wait for an import.
//
// Unstable: not for applications; it may change in any release.
func (z *ZooKeeperConfig) ImportAdvice() string {
	return "on one server only, preferably ZooKeeper's last leader, run " + z.ImportCommand +
		"; to start empty instead, move ZooKeeper's version-2 directories away and restart"
}

func (z *ZooKeeperConfig) validateLogins() error {
	proven := []string{access.SASL, access.X509, access.Digest}
	for i, id := range z.SuperUsers {
		if !slices.Contains(proven, id.Scheme) || !id.Valid(true) {
			return fmt.Errorf("--zookeeper-super-users: entry %d is not sasl:NAME, x509:SUBJECT or digest:USER:HASH", i+1)
		}
	}
	for _, scheme := range z.RequiredSchemes {
		if !slices.Contains(proven, scheme) && scheme != access.IP {
			return fmt.Errorf("--zookeeper-require-auth: want sasl, x509, digest or ip, not %q", scheme)
		}
		if scheme == access.SASL && z.JAASFile == "" {
			return errors.New("SASL is required but not configured; set --zookeeper-jaas-file")
		}
	}
	rules, err := sasl.ParseRules(z.KerberosRules)
	if err == nil && z.JAASFile != "" {
		mapping := sasl.Mapping{Rules: rules, RemoveHost: z.KerberosRemoveHost, RemoveRealm: z.KerberosRemoveRealm}
		z.sasl, err = sasl.NewServer(z.JAASFile, cmp.Or(z.JAASSection, "Server"), mapping)
	}
	return err
}

// tlsConfig allows TLS 1.2, the only version that Kafka and older Java clients offer by default.
func (z *ZooKeeperConfig) tlsConfig(credentials *tlsfiles.Credentials, auth tls.ClientAuthType) *tls.Config {
	ciphers := slices.DeleteFunc(slices.Clone(modernCiphers), func(id uint16) bool {
		return len(z.TLSCiphers) > 0 && !slices.Contains(z.TLSCiphers, id)
	})
	config := credentials.ServerConfig(auth, nil)
	if z.TLSMinVersion >= tls.VersionTLS13 || len(ciphers) == 0 {
		return config
	}
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		current, err := config.GetConfigForClient(hello)
		if err == nil {
			current.MinVersion, current.CipherSuites = tls.VersionTLS12, ciphers
		}
		return current, err
	}}
}

func (c *Config) containerTiming() reaper.Timing {
	z := &c.ZooKeeper
	return reaper.Timing{
		GraceMS: z.ContainerGrace.Milliseconds(), UnusedMS: z.ContainerUnused.Milliseconds(),
		ZooKeeperPort: c.hasZooKeeperPort(),
	}
}

func (c *Config) hasZooKeeperPort() bool {
	return c.ZooKeeperAddr != "" || c.ZooKeeper.SecureAddr != ""
}

// zooKeeperPlaintext reports whether ZooKeeperAddr accepts plaintext even if it has TLS.
func (c *Config) zooKeeperPlaintext() bool {
	z := &c.ZooKeeper
	return z.Plaintext || z.SecureAddr != "" || z.TLS.Cert == "" && c.ClientPlaintext
}

// zooKeeperAuthenticates reports whether a ZooKeeper port serves only clients with verified
// credentials. Digest and ip identities do not count as verified, because anyone can obtain one.
func (c *Config) zooKeeperAuthenticates(plaintext bool) bool {
	z, auth := &c.ZooKeeper, c.ClientAuth()
	if z.TLS.Cert != "" {
		auth = clientAuth(z.TLS, z.CertOptional)
	}
	return auth == tls.RequireAndVerifyClientCert && !plaintext ||
		len(z.RequiredSchemes) > 0 && !slices.Contains(z.RequiredSchemes, access.Digest) && !slices.Contains(z.RequiredSchemes, access.IP)
}
