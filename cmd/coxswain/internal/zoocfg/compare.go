package zoocfg

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// Settings are a server's settings by flag name, without the defaults.
type Settings struct {
	Explicit   map[string]string // from flags, variables and its configuration file
	Translated map[string]string // from its zoo.cfg and JVM flags
	Dir        string            // its working directory
}

// Get returns a setting, or "".
func (s *Settings) Get(name string) string { return cmp.Or(s.Explicit[name], s.Translated[name]) }

// RequiredSchemes returns the authentication schemes, if any, of which a client must use at least
// one.
func (s *Settings) RequiredSchemes() []string { return list(s.Get("zookeeper-require-auth")) }

// A match is the rule for deciding whether a coxswain setting preserves ZooKeeper's behavior. Each
// constant's comment says which values are accepted.
type match int

const (
	replaceable match = iota // any explicit value, or else ZooKeeper's value
	identical                // ZooKeeper's value, or unset if ZooKeeper has none
	kept                     // ZooKeeper's value, if it has one
	superset                 // at least ZooKeeper's entries
)

// compared lists the settings that affect clients and are therefore compared with ZooKeeper's. Each
// entry has the rule for the comparison and the value that is equivalent to not setting it.
var compared = map[string]struct {
	match match
	unset string
}{
	"zookeeper-require-auth":          {match: identical},
	"zookeeper-kerberos-rules":        {identical, "DEFAULT"},
	"zookeeper-kerberos-remove-host":  {identical, "false"},
	"zookeeper-kerberos-remove-realm": {identical, "false"},
	"zookeeper-tls-client-auth":       {identical, "required"},
	"zookeeper-allow-plaintext":       {kept, "false"},
	"zookeeper-read-only":             {kept, "false"},
	"zookeeper-tls-min-version":       {identical, "1.2"},
	"zookeeper-tls-ciphers":           {match: identical},
	"zookeeper-super-users":           {match: superset},
	"zookeeper-jaas-file":             {},
	"zookeeper-jaas-section":          {unset: "Server"},
	"zookeeper-tls-cert":              {},
	"zookeeper-tls-client-ca":         {},
	"zookeeper-words":                 {},
	"zookeeper-min-session-timeout":   {},
	"zookeeper-max-session-timeout":   {},
	"zookeeper-container-grace":       {},
	"zookeeper-container-unused":      {},
	"max-connections":                 {},
	"max-connections-per-address":     {},
}

// canonical normalizes a value of the named setting, so that equivalent values compare equal. It
// returns "" for the default.
func canonical(name, text string) string {
	unset := compared[name].unset
	if on, err := usertext.Bool(text); unset == "false" && err == nil {
		text = strconv.FormatBool(on)
	}
	switch name {
	case "zookeeper-require-auth", "zookeeper-tls-ciphers":
		text = strings.Join(slices.Compact(slices.Sorted(slices.Values(list(text)))), ",")
	case "zookeeper-tls-min-version":
		text = strings.TrimPrefix(text, "TLSv")
	}
	text = strings.TrimSpace(text)
	if text == unset {
		return ""
	}
	return text
}

// Differences describes where a server with the given settings would treat clients differently.
func (r *Running) Differences(server *Settings) (differences []string) {
	for _, name := range slices.Sorted(maps.Keys(compared)) {
		want, got := canonical(name, r.implied[name]), canonical(name, server.Get(name))
		switch match := compared[name].match; {
		case want == got, want == "" && match != identical, match == replaceable && server.Explicit[name] != "":
		case strings.HasPrefix(name, "zookeeper-tls-") && !r.servesTLS:
			// TLS settings do not matter, because ZooKeeper has no TLS clients.
		case match != superset:
			differences = append(differences, fmt.Sprintf("the running ZooKeeper implies --%s=%q, but coxswain has %q",
				name, cmp.Or(want, compared[name].unset), cmp.Or(got, compared[name].unset)))
		case !containsAll(got, want): // omit the values, which may contain password hashes
			differences = append(differences, "the running ZooKeeper has a super user that is missing from --"+name)
		}
	}
	const ca = "zookeeper-tls-client-ca"
	if r.implied["zookeeper-tls-cert"] != "" && r.implied[ca] == "" && server.Get(ca) != "" {
		differences = append(differences, "the running ZooKeeper requests no client certificates, but coxswain has --"+ca)
	}
	return differences
}

// containsAll reports whether the semicolon-separated list got includes every entry of want.
func containsAll(got, want string) bool {
	entries := func(text string) []string { return strings.Split(strings.ReplaceAll(text, "; ", ";"), ";") }
	return !slices.ContainsFunc(entries(want), func(entry string) bool { return !slices.Contains(entries(got), entry) })
}

// Implies reports whether ZooKeeper's configuration translates to a value for the named setting.
func (r *Running) Implies(name string) bool { return r.implied[name] != "" }
