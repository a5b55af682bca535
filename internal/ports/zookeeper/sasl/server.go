package sasl

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/sasl/kerberos"
)

// tokenBytesMax limits the size of a client's SASL token. It is large enough for Active Directory
// tickets, which can reach 48,000 bytes.
const tokenBytesMax = 64 << 10

// ErrUnavailable means that the server could not check the credentials. The client should retry.
var ErrUnavailable = errors.New("SASL is unavailable")

// ErrNoLogins marks a JAAS file that is missing or inaccessible, or whose last user was removed.
var ErrNoLogins = errors.New("no logins")

// Server authenticates clients and is safe for concurrent use. It rereads the JAAS file and keytab
// for each login, so passwords and keys can be rotated without a restart.
type Server struct {
	section Section
	mapping Mapping
	replays kerberos.ReplayCache
}

// NewServer returns a server for one section of a JAAS file, which it validates.
func NewServer(file, section string, mapping Mapping) (*Server, error) {
	s := &Server{section: Section{File: file, Name: section}, mapping: mapping}
	if _, err := s.section.load(); err != nil {
		return nil, err
	}
	return s, nil
}

type secrets struct {
	passwords map[string]string
	keytab    *kerberos.Keytab
}

// Section identifies one section of a JAAS file.
type Section struct {
	File, Name string
	Dir        string // base of relative keytab paths; empty for the working directory
}

// Compare fails unless other has the same passwords as s, and all its Kerberos keys. The error
// contains no secrets.
func (s Section) Compare(other Section) error {
	want, err1 := s.load()
	got, err2 := other.load()
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	for _, users := range []map[string]string{want.passwords, got.passwords} {
		for _, user := range slices.Sorted(maps.Keys(users)) {
			if want.passwords[user] != got.passwords[user] {
				return fmt.Errorf("the user %q is missing from one, or has another password", user)
			}
		}
	}
	if want.keytab != nil && (got.keytab == nil || !got.keytab.Includes(want.keytab)) {
		return errors.New("a Kerberos key is missing")
	}
	return nil
}

func (s Section) load() (*secrets, error) {
	data, err := wholefile.Read(s.File)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) {
		err = fmt.Errorf("%w: %w", ErrNoLogins, err)
	}
	if err != nil {
		return nil, fmt.Errorf("JAAS file: %w", err)
	}
	loaded, err := parseSecrets(data, s)
	if err != nil {
		return nil, fmt.Errorf("JAAS file %s: %w", s.File, err)
	}
	return loaded, nil
}

func parseSecrets(data []byte, section Section) (*secrets, error) {
	text, err := usertext.Decode(data)
	if err != nil {
		return nil, err
	}
	sections, err := parseJAAS(text)
	if err != nil {
		return nil, err
	}
	s := &secrets{passwords: map[string]string{}}
	for _, m := range sections[section.Name] {
		if err := s.add(m, section.Dir); err != nil {
			return nil, err
		}
	}
	if s.keytab == nil && len(s.passwords) == 0 {
		err := fmt.Errorf("no section %q with user_NAME options or a Krb5LoginModule", section.Name)
		if len(sections[section.Name]) > 0 {
			err = fmt.Errorf("%w: %w", ErrNoLogins, err)
		}
		return nil, err
	}
	return s, nil
}

func (s *secrets) add(m loginModule, dir string) (err error) {
	for key, value := range m.options {
		if _, rest, _ := strings.Cut(value, "${"); strings.Contains(rest, "}") {
			return fmt.Errorf("option %q refers to a Java system property; write its value instead", key)
		}
		if user, ok := strings.CutPrefix(key, "user_"); ok {
			if user == "" || value == "" {
				return fmt.Errorf("option %q has an empty user name or password", key)
			}
			s.passwords[user] = value
		}
	}
	if !strings.HasSuffix(m.class, ".Krb5LoginModule") {
		return nil
	}
	file, principal := m.options["keyTab"], m.options["principal"]
	if file == "" || principal == "" || s.keytab != nil {
		return errors.New("want a single Krb5LoginModule with the options keyTab and principal")
	}
	file = strings.TrimPrefix(strings.TrimPrefix(file, "FILE:"), "file:")
	if dir != "" && !filepath.IsAbs(file) {
		file = filepath.Join(dir, file)
	}
	s.keytab, err = kerberos.LoadKeytab(file, principal)
	return err
}

// Exchange is one login attempt.
type Exchange struct {
	server   *Server
	step     func(token []byte) (challenge []byte, name string, err error)
	finished bool
	digest   *digestExchange // nil for Kerberos
}

// Begin starts an exchange.
func (s *Server) Begin() *Exchange { return &Exchange{server: s} }

// Step consumes a client token and returns the server's. name is empty until the client is
// authenticated. Errors contain no secrets, but are meant for the log rather than the client.
func (e *Exchange) Step(token []byte) (challenge []byte, name string, err error) {
	defer func() { e.finished = name != "" || err != nil }()
	switch {
	case e.finished:
		return nil, "", errors.New("the SASL exchange has already finished")
	case len(token) > tokenBytesMax:
		return nil, "", fmt.Errorf("SASL token exceeds %d bytes", tokenBytesMax)
	case e.step == nil:
		if err := e.selectMechanism(token); err != nil {
			return nil, "", err
		}
	}
	return e.step(token)
}

// Claimed returns the unverified user name that a DIGEST-MD5 client sent, or "" if there is no such user.
func (e *Exchange) Claimed() string {
	if e.digest == nil {
		return ""
	}
	if _, exists := e.digest.passwords[e.digest.user]; !exists {
		return ""
	}
	return e.digest.user
}

// Password identifies the entry of the JAAS file that a client logged in with.
type Password struct {
	user string
	sum  [sha256.Size]byte
}

// Password returns the entry that a successful exchange used, or nil for Kerberos.
func (e *Exchange) Password() *Password {
	if e.digest == nil {
		return nil
	}
	return &Password{e.digest.user, sha256.Sum256([]byte(e.digest.passwords[e.digest.user]))}
}

// Revocations returns a function that reports whether an entry was changed or removed. It reads the
// JAAS file at most once. A missing or inaccessible file revokes all entries. An invalid one revokes
// nothing, because it may be half written.
func (s *Server) Revocations() func(*Password) bool {
	// Use a closure rather than the method value s.section.load, which would dereference s at once.
	// s is nil if SASL is disabled.
	load := sync.OnceValues(func() (*secrets, error) { return s.section.load() })
	return func(p *Password) bool {
		current, err := load()
		if err != nil {
			return errors.Is(err, ErrNoLogins)
		}
		return sha256.Sum256([]byte(current.passwords[p.user])) != p.sum
	}
}

func (e *Exchange) selectMechanism(first []byte) error {
	secrets, err := e.server.section.load()
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	case len(first) == 0 && len(secrets.passwords) == 0:
		return errors.New("the client uses DIGEST-MD5, but the JAAS file has no user_NAME options")
	case len(first) == 0:
		e.digest = &digestExchange{passwords: secrets.passwords}
		e.step = e.digest.step
		return nil
	case secrets.keytab == nil:
		return errors.New("the client does not use DIGEST-MD5, and the JAAS file has no Krb5LoginModule")
	}
	acceptor := kerberos.NewAcceptor(secrets.keytab, &e.server.replays)
	e.step = func(token []byte) ([]byte, string, error) {
		challenge, client, err := acceptor.Step(token)
		if errors.Is(err, kerberos.ErrCacheFull) {
			err = fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		if client == nil {
			return challenge, "", err
		}
		name, err := e.server.mapping.name(client)
		return challenge, name, err
	}
	return nil
}
