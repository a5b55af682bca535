package takeover

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/network/addr"
)

// Audit compares a running ZooKeeper member with the server that is to replace it.
type Audit struct {
	// Observe inspects the running ZooKeeper member. given holds the settings that were set
	// explicitly for the coxswain server.
	Observe func(given map[string]string) (*zoocfg.Running, error)
	// Trust accepts zoo.cfg and the environment in place of options that cannot be verified.
	Trust bool
	// Ignored are the keys whose loss the operator accepts.
	Ignored []string
}

// Unsettled describes the ZooKeeper options that cannot be verified or that coxswain would not
// honor, except those that the operator has accepted with Trust or Ignored.
func (a *Audit) Unsettled(running *zoocfg.Running) (problems []string) {
	for _, doubt := range running.Doubts {
		if !a.Trust {
			problems = append(problems, fmt.Sprintf("cannot verify ZooKeeper's options: %s. If zoo.cfg and SERVER_JVMFLAGS match them, pass --trust-settings", doubt))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(running.Losses)) {
		if !slices.Contains(a.Ignored, key) {
			problems = append(problems, fmt.Sprintf("%q: %s. To do without it, add it to --ignore-settings", key, running.Losses[key]))
		}
	}
	return problems
}

// conflicts returns the incompatibilities between the running ZooKeeper and the server's settings
// that the operator cannot waive with a flag.
func conflicts(running *zoocfg.Running, settings *zoocfg.Settings) []string {
	problems := slices.Clone(running.Blockers)
	for _, difference := range running.Differences(settings) {
		problems = append(problems, difference+"; see coxswain zookeeper config")
	}
	return problems
}

// checkLogin fails if ZooKeeper and the server disagree on whether to serve a client that does not
// log in. marker shows how ZooKeeper treated a test session without a login, and required lists the
// authentication schemes that the server requires. If the member has only a TLS port, the test
// session presented a certificate, and so counts as authenticated by x509.
func checkLogin(marker zkimport.Marker, local *zoocfg.Server, required []string) error {
	admitted := len(required) == 0 || slices.Contains(required, access.IP) || local.Addr == "" && slices.Contains(required, access.X509)
	switch {
	case marker.LoginRequired && admitted:
		return errors.New("ZooKeeper rejects clients that do not log in, but coxswain would serve them; set --zookeeper-require-auth")
	case !marker.LoginRequired && !admitted:
		return errors.New("ZooKeeper serves clients that do not log in, but coxswain would reject them; remove --zookeeper-require-auth until after the switch")
	}
	return nil
}

// checkSchemes reports the nodes whose ACLs use a scheme that the server is not configured to
// authenticate. That is only a warning if ZooKeeper is known to lack the same configuration.
func checkSchemes(files *source, running *zoocfg.Running, settings *zoocfg.Settings) (problems, warnings []string) {
	for _, need := range []struct{ scheme, setting string }{{access.SASL, "zookeeper-jaas-file"}, {access.X509, "zookeeper-tls-client-ca"}} {
		if settings.Get(need.setting) != "" {
			continue
		}
		var nodes tally
		for n := range files.Nodes() {
			for _, entry := range n.ACL {
				if entry.Scheme == need.scheme {
					nodes.addIf(true, n.Path)
					break
				}
			}
		}
		what := fmt.Sprintf("nodes with %s ACLs, which grant nothing without --%s", need.scheme, need.setting)
		if len(running.Doubts) > 0 || running.Implies(need.setting) {
			problems = nodes.describe(problems, what)
		} else {
			warnings = nodes.describe(warnings, what)
		}
	}
	return problems, warnings
}

// checkOtherPorts applies if ZooKeeper requires credentials from all clients. It reports a problem
// for each of the server's other ports that would accept clients without credentials, or only a
// warning if all of them are on loopback.
func checkOtherPorts(local *zoocfg.Server, settings *zoocfg.Settings) (problems, warnings []string) {
	requiresCertificate := func(prefix string) bool {
		return settings.Get(prefix+"tls-client-ca") != "" && cmp.Or(settings.Get(prefix+"tls-client-auth"), "required") == "required"
	}
	if len(settings.RequiredSchemes()) == 0 && (local.Addr != "" || !requiresCertificate("zookeeper-")) {
		return nil, nil
	}
	plaintext, _ := usertext.Bool(settings.Get("tls-allow-plaintext"))
	if requiresCertificate("") && !plaintext {
		return nil, nil
	}
	for _, name := range []string{"client-addr", "http-addr", "etcd-addr"} {
		host, _, err := net.SplitHostPort(settings.Get(name))
		if err == nil && !addr.IsLoopback(host) {
			problems = append(problems, fmt.Sprintf("ZooKeeper requires credentials, but --%s would not; keep it on loopback, or set --tls-client-ca", name))
		}
	}
	if problems == nil {
		warnings = []string{"users of this machine will need no credentials on the native port and the console; ACLs apply there too"}
	}
	return problems, warnings
}

// audit fails if the switch would change what the local member's clients can do. files may be nil.
// Once any member is retired, ZooKeeper can no longer be restarted safely to fix its options, so
// audit then fails only for definite conflicts, not for options that it cannot verify.
func (o *Operator) audit(v *view, files *source) error {
	underWay := slices.ContainsFunc(v.Members, func(m migration.Member) bool { return m.Retired })
	running, err := o.Audit.Observe(v.Settings.Explicit)
	if err != nil || underWay && running.Dir == "" {
		return err
	}
	problems := conflicts(running, &v.Settings)
	if !underWay {
		running.CompareCredentials(&v.Settings)
		exposed, _ := checkOtherPorts(o.Local, &v.Settings)
		problems = slices.Concat(problems, o.Audit.Unsettled(running), exposed)
	}
	if files != nil && !underWay {
		unprovable, _ := checkSchemes(files, running, &v.Settings)
		problems = append(problems, unprovable...)
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "\n"))
	}
	return nil
}
