package server

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/health"
)

// Anyone can read a server's problems in /readyz, so problems about clients' credentials omit user
// names. The names appear in the server log and in health.Report.Credentials, which is filtered for
// each caller.

// namedCredentialsMax is how many credentials of each kind a health report names. Each credential
// takes about 500 bytes, and older releases limit a report from a peer to 64 KiB.
const namedCredentialsMax = 40

// expiringCredential is a token or certificate that clients use, and that needs renewal.
type expiringCredential struct {
	user        string
	title, do   string
	warn, until time.Time
}

func expiryText(subject string, expiry, now time.Time) string {
	verb := "expires"
	if now.After(expiry) {
		verb = "expired"
	}
	return fmt.Sprintf("%s %s on %s", subject, verb, expiry.UTC().Format(time.DateTime))
}

func (m *monitor) expiringCertificates(now time.Time) (expiring []expiringCredential) {
	for _, use := range m.certificates.Expiring(now) {
		name := use.Name
		if access.CheckName(name) != nil { // it may be unsafe to paste into a shell
			name = "NAME"
		}
		c := expiringCredential{
			user: use.Name, warn: use.Warn, until: use.Expires,
			title: fmt.Sprintf("the client certificate of %.64q at %s", use.Name, use.Host),
			do:    fmt.Sprintf("move its files out of DIR and renew it with coxswain tls client DIR %s, or at your own CA; if the client already has a new one, restart it", name),
		}
		if use.CA != "" {
			c.title = fmt.Sprintf("the CA %.64q of %s", use.CA, c.title)
			c.do = rotateCAAdvice + "; if you already have, restart the client"
		}
		expiring = append(expiring, c)
	}
	return expiring
}

func (m *monitor) checkCredentials(now time.Time) {
	byUser, logged := map[string][]health.Problem{}, map[string]bool{}
	for _, kind := range []struct {
		code     health.Code
		noun     string
		expiring []expiringCredential
	}{
		{health.ClientCertificateExpires, "client certificate", m.expiringCertificates(now)},
		{health.TokenExpires, "token", m.expiringTokens(now)},
	} {
		if len(kind.expiring) == 0 {
			m.problems.End(now, kind.code, uint64(m.me), "no "+kind.noun+" in use is about to expire")
			continue
		}
		slices.SortFunc(kind.expiring, func(a, b expiringCredential) int {
			return cmp.Or(a.until.Compare(b.until), cmp.Compare(a.title, b.title))
		})
		m.problems.Begin(health.Problem{
			Code: kind.code, Server: uint64(m.me), Since: now,
			What: expiryText("a "+kind.noun+" that is in use", kind.expiring[0].until, now),
			Do:   "run cox status as an administrator, or see the log, for its user and how to renew it",
		})
		for _, c := range kind.expiring {
			if !m.loggedCredentials[c.title] {
				m.log.Warn().Str("user", c.user).Str("credential", c.title).Time("expires", c.until).Str("do", c.do).
					Msgf("a %s that is in use is about to expire", kind.noun)
			}
			logged[c.title] = true
		}
		named := selectNamed(kind.expiring)
		for i, c := range named {
			p := health.Problem{Code: kind.code, Server: uint64(m.me), Since: c.warn, What: expiryText(c.title, c.until, now), Do: c.do}
			if i == len(named)-1 && len(kind.expiring) > len(named) {
				p.Do += fmt.Sprintf("; the server log names %d more", len(kind.expiring)-len(named))
			}
			byUser[c.user] = append(byUser[c.user], p)
		}
	}
	m.loggedCredentials = logged
	m.namedCredentials.Store(&byUser)
}

// selectNamed returns the credentials that fit in a report. It takes one credential of every user
// before a second of any user, because a client may be permitted to see only its own user's
// credentials.
func selectNamed(expiring []expiringCredential) []expiringCredential {
	var first, further []expiringCredential
	seen := map[string]bool{}
	for _, c := range expiring {
		if seen[c.user] {
			further = append(further, c)
		} else {
			first = append(first, c)
		}
		seen[c.user] = true
	}
	return append(first, further...)[:min(len(expiring), namedCredentialsMax)]
}

// nameCredentials returns a copy of c that names the expiring credentials of the users for which
// visible returns true. These notices replace the generic ones, which omit user names. The copy
// contains no other user's name.
func nameCredentials(c health.Cluster, visible func(user string) bool) health.Cluster {
	c.Servers, c.Notices = slices.Clone(c.Servers), nil
	for i, server := range c.Servers {
		if server.Report == nil {
			continue
		}
		report := *server.Report
		var named []health.Problem
		for _, user := range slices.Sorted(maps.Keys(report.Credentials)) {
			if visible(user) {
				named = append(named, report.Credentials[user]...)
			}
		}
		others := slices.DeleteFunc(slices.Clone(report.Notices), func(p health.Problem) bool {
			return slices.ContainsFunc(named, func(n health.Problem) bool { return n.Code == p.Code })
		})
		report.Notices, report.Credentials = append(others, named...), nil
		c.Servers[i].Report = &report
		c.Notices = append(c.Notices, report.Notices...)
	}
	return c
}
