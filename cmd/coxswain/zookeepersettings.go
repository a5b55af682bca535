package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// zooKeeperSettings is the part of [options.settings] that tunes and secures the ZooKeeper ports.
func (o *options) zooKeeperSettings() []setting {
	z := &o.ZooKeeper
	return []setting{
		heading("Migration from ZooKeeper"),
		fixed("zookeeper-config", &o.zooCfgFile, path, "",
			"read settings from a zoo.cfg `FILE`, myid and SERVER_JVMFLAGS; all other settings take precedence"),
		boolean("take-over", &z.TakeOver,
			"run beside the ZooKeeper of --zookeeper-config and replace it without losing sessions; see coxswain help zookeeper"),
		boolean("keep-way-back", &z.KeepWayBack,
			"give new ZooKeeper sessions the predictable passwords that ZooKeeper uses, so that they survive a hand-back"),

		heading("ZooKeeper clients"),
		fixed("zookeeper-min-session-timeout", &z.SessionTimeoutMin, usertext.Duration, "4s",
			"shortest session timeout for ZooKeeper clients, a `TIME` of at least 1s"),
		fixed("zookeeper-max-session-timeout", &z.SessionTimeoutMax, usertext.Duration, "10m",
			"longest session timeout for ZooKeeper clients, a `TIME` of at most 10m"),
		fixed("zookeeper-container-grace", &z.ContainerGrace, usertext.Duration, "1m",
			"keep the containers of ZooKeeper clients for this `TIME` after their last child is deleted"),
		fixed("zookeeper-container-unused", &z.ContainerUnused, usertext.Duration, "0s",
			"delete ZooKeeper clients' containers that get no child within this `TIME`, at least 5m; 0s keeps them"),
		boolean("zookeeper-read-only", &z.ReadOnly,
			"without a quorum, serve stale reads to ZooKeeper clients that request read-only mode"),

		heading("ZooKeeper TLS"),
		fixed("zookeeper-secure-addr", &z.SecureAddr, verbatim, "",
			"listen for ZooKeeper TLS clients on `HOST:PORT`; --zookeeper-addr then accepts plaintext"),
		boolean("zookeeper-allow-plaintext", &z.Plaintext,
			"accept both plaintext and TLS on --zookeeper-addr"),
		fixed("zookeeper-tls-cert", &z.TLS.Cert, path, "",
			"certificate or key store `FILE` (PEM, PKCS #12 or JKS) for the ZooKeeper ports; if unset, they use the --tls-* settings"),
		fixed("zookeeper-tls-key", &z.TLS.Key, path, "",
			"private key `FILE` (PEM), unless --zookeeper-tls-cert contains the key"),
		fixed("zookeeper-tls-client-ca", &z.TLS.CA, path, "",
			"CA or trust store `FILE` for verifying ZooKeeper clients; requires --zookeeper-tls-cert"),
		fixed("zookeeper-tls-client-auth", &z.CertOptional, certificateOptional, "required",
			"whether client certificates are required or optional when --zookeeper-tls-client-ca is set"),
		fixed("zookeeper-tls-min-version", &z.TLSMinVersion, tlsVersion, "1.2",
			"oldest TLS `VERSION` on the ZooKeeper ports, 1.2 or 1.3"),
		fixed("zookeeper-tls-ciphers", &z.TLSCiphers, cipherSuites, "",
			"restrict TLS 1.2 to these cipher `SUITES`; only ECDHE with AES-GCM or ChaCha20 is ever used"),
		fixed("keystore-password-file", &o.storePassword, secretFile, "",
			"`FILE` containing the password of PKCS #12 and JKS stores"),

		heading("ZooKeeper authentication"),
		fixed("zookeeper-jaas-file", &z.JAASFile, path, "",
			"enable SASL with the DIGEST-MD5 users or Kerberos keytab in a JAAS `FILE`"),
		fixed("zookeeper-jaas-section", &z.JAASSection, verbatim, "Server",
			"`NAME` of the server's section in the JAAS file"),
		fixed("zookeeper-kerberos-rules", &z.KerberosRules, verbatim, "DEFAULT",
			"auth_to_local `RULES` that map Kerberos principals to names"),
		boolean("zookeeper-kerberos-remove-host", &z.KerberosRemoveHost,
			"remove the host from mapped Kerberos principals"),
		boolean("zookeeper-kerberos-remove-realm", &z.KerberosRemoveRealm,
			"remove the realm from mapped Kerberos principals"),
		fixed("zookeeper-require-auth", &z.RequiredSchemes, words, "",
			"disconnect ZooKeeper clients that have not authenticated with one of these `SCHEMES`, such as sasl,x509"),
		fixed(superUsersSetting, &z.SuperUsers, identities, "",
			"administrators on the ZooKeeper ports: `IDS` such as sasl:NAME, x509:SUBJECT or digest:USER:HASH, separated by semicolons"),
	}
}

// superUsersSetting can contain a password hash, so its value is never logged.
const superUsersSetting = "zookeeper-super-users"

// readZooCfg fills unset settings from --zookeeper-config and returns key store passwords by path.
func (o *options) readZooCfg() (passwords map[string]string, err error) {
	file := o.texts["zookeeper-config"]
	if file == "" {
		return nil, nil
	}
	c, err := zoocfg.Load(file, o.texts, os.Getenv)
	if err != nil {
		return nil, fmt.Errorf("--zookeeper-config: %w", err)
	}
	o.sources = zoocfg.Settings{Explicit: maps.Clone(o.texts), Translated: c.Settings}
	// If the working directory is unknown, relative paths would fail anyway.
	o.sources.Dir, _ = os.Getwd()
	maps.Copy(o.texts, c.Settings)
	o.overridden = append(o.overridden, c.Warnings...)
	o.ZooKeeper.AwaitImport, o.ZooKeeper.ImportCommand = true, c.ImportCommand
	return c.Passwords, nil
}

// addressImport directs the advised import command to this server.
func (o *options) addressImport() {
	// The server reports an invalid address when it starts.
	if addr, err := consensus.AdvertisedAddr(o.ClientAddr, "", true); err == nil && o.ZooKeeper.ImportCommand != "" {
		o.ZooKeeper.ImportCommand += " --servers " + addr
	}
}

func (o *options) setStorePasswords(byPath map[string]string) {
	for _, files := range []*tlsfiles.Files{&o.ClientTLS, &o.TLS, &o.ZooKeeper.TLS} {
		if files.Cert != "" {
			files.KeyPassword = cmp.Or(byPath[files.Cert], o.storePassword)
			files.CAPassword = cmp.Or(byPath[files.CA], o.storePassword)
		}
	}
}

func secretFile(name string) (string, error) {
	if name == "" {
		return "", nil
	}
	data, err := wholefile.Read(name)
	if err != nil {
		return "", err
	}
	text, err := usertext.Decode(data)
	return strings.TrimRight(text, "\n"), err
}

func tlsVersion(text string) (uint16, error) {
	switch strings.TrimPrefix(text, "TLSv") {
	case "1.2":
		return tls.VersionTLS12, nil
	case "1.3":
		return tls.VersionTLS13, nil
	}
	return 0, fmt.Errorf("want 1.2 or 1.3, not %q", text)
}

// cipherSuites parses a list of cipher suite names. It skips unknown ones, because Java supports
// more suites than Go.
func cipherSuites(text string) (ids []uint16, err error) {
	names, err := words(text)
	for _, suite := range tls.CipherSuites() {
		if slices.Contains(names, suite.Name) {
			ids = append(ids, suite.ID)
		}
	}
	if len(names) > 0 && len(ids) == 0 {
		err = errors.New("no supported suite; add one such as TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384")
	}
	return ids, err
}

// identityText matches one entry of a semicolon-separated list. A semicolon that is escaped with a
// backslash, as in an X.509 subject, does not end the entry.
var identityText = regexp.MustCompile(`(?:\\.?|[^;\\])+`)

// identities splits a list of SCHEME:NAME. The server validates them.
func identities(text string) (ids []access.ID, _ error) {
	for _, id := range identityText.FindAllString(strings.TrimSpace(text), -1) {
		scheme, name, _ := strings.Cut(strings.TrimSpace(id), ":")
		ids = append(ids, access.ID{Scheme: scheme, Name: name})
	}
	return ids, nil
}
