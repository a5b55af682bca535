package zoocfg

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/network/keystore"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/sasl"
)

// Resolve returns path as a process in the directory base sees it.
func Resolve(base, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(base, path)
}

func (s *Settings) path(name string) string { return Resolve(s.Dir, s.Get(name)) }

func (s *Settings) jaas() sasl.Section {
	return sasl.Section{File: s.path("zookeeper-jaas-file"), Name: cmp.Or(s.Get("zookeeper-jaas-section"), "Server"), Dir: s.Dir}
}

// CompareCredentials adds an entry to r.Losses for each credential file whose content differs
// between ZooKeeper and the server, for example because a copy is outdated.
func (r *Running) CompareCredentials(server *Settings) {
	const jaas, ca, cert = "zookeeper-jaas-file", "zookeeper-tls-client-ca", "zookeeper-tls-cert"
	zooKeeper := &Settings{Translated: r.implied, Dir: r.Dir}
	// Ignore a read error here. Opening a store that needs the password fails later.
	fallback, _ := readText(server.path("keystore-password-file"))
	password := func(s *Settings, name string) string {
		return cmp.Or(r.Passwords[s.Get(name)], strings.TrimRight(fallback, "\n"))
	}
	// separate reports whether the two sides name different files. A file that only one side has is
	// left to Differences.
	separate := func(name string) bool {
		return zooKeeper.Get(name) != "" && server.Get(name) != "" && zooKeeper.path(name) != server.path(name)
	}
	record := func(key, name string, err error) {
		if err != nil {
			r.Losses[key] = fmt.Sprintf("--%s %q does not match ZooKeeper's %q: %v; see coxswain zookeeper config --copy-to",
				name, server.path(name), zooKeeper.path(name), err)
		}
	}
	if separate(jaas) || r.Implies(jaas) && server.Get(jaas) != "" && zooKeeper.jaas().Name != server.jaas().Name {
		record(jaasKey, jaas, zooKeeper.jaas().Compare(server.jaas()))
	}
	if separate(ca) {
		theirs, err1 := keystore.Trusted(zooKeeper.path(ca), password(zooKeeper, ca))
		ours, err2 := keystore.Trusted(server.path(ca), password(server, ca))
		record("ssl.trustStore.location", ca, cmp.Or(err1, err2, checkTrusted(theirs, ours), checkTrusted(ours, theirs)))
	}
	if separate(cert) {
		theirs, err1 := keystore.KeyPair(zooKeeper.path(cert), zooKeeper.path(cert), password(zooKeeper, cert))
		ours, err2 := keystore.KeyPair(server.path(cert), cmp.Or(server.path("zookeeper-tls-key"), server.path(cert)), password(server, cert))
		err := cmp.Or(err1, err2)
		if err == nil && !bytes.Equal(theirs.Certificate[0], ours.Certificate[0]) {
			err = errors.New("clients may not trust the other certificate")
		}
		record("ssl.keyStore.location", cert, err)
	}
}

// checkTrusted fails unless every certificate in some is also in all.
func checkTrusted(some, all []*x509.Certificate) error {
	for _, c := range some {
		if !slices.ContainsFunc(all, c.Equal) {
			return fmt.Errorf("only one of them trusts the CA %q", c.Subject)
		}
	}
	return nil
}
