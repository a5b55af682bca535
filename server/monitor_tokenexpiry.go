package server

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/znode"
)

// As for certificates, the warning period is the last fifth of a token's lifetime, and at most 30
// days.
const (
	tokenWarningShare = 5
	tokenWarningMax   = 30 * 24 * time.Hour
)

// tokenTerm identifies a token's validity period. A rotation that does not change the expiry keeps
// the same term.
type tokenTerm struct {
	user, name string
	endMS      int64
}

// issueDates estimates when tokens were issued, since tokens do not record that. Issuing a token
// modifies its user's node, so the estimate is the modification time that the node has when this
// server first sees the [tokenTerm]. If that time is before the server started, the user may have
// been edited after the token was issued, so [earlyIssueDate] is used instead.
type issueDates struct {
	started time.Time // when the server started

	mu      sync.Mutex
	version uint64              // access table version that byTerm reflects
	byTerm  map[tokenTerm]int64 // in Unix milliseconds; replaced, but never modified
}

func (d *issueDates) current(st *store) map[tokenTerm]int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if st.emptied || d.version == st.Access().Version() {
		return d.byTerm
	}
	dates := map[tokenTerm]int64{}
	st.Tree().Children(access.UserRoot, "", func(name string, node *znode.Node) bool {
		user, _ := st.Access().User(name)
		_, member := st.Access().Home(name)
		for i, token := range user.Tokens {
			term, stat := tokenTerm{name, token.Name, token.EndMS}, node.Stat()
			switch known, ok := d.byTerm[term]; {
			case ok:
				dates[term] = known
			case stat.MtimeMS < d.started.UnixMilli():
				dates[term] = earlyIssueDate(token, user.Tokens[:i], member, stat)
			default:
				dates[term] = stat.MtimeMS
			}
		}
		return true
	})
	d.version, d.byTerm = st.Access().Version(), dates
	return dates
}

// earlyIssueDate estimates the issue date of a token that predates the server's start. It errs on
// the early side, so that editing the user cannot postpone the expiry warning. If a rotation
// extended the token, that rotation took place no later than the previous secret's expiry. Any
// other token is assumed to be as old as its user.
func earlyIssueDate(token access.Token, earlier []access.Token, extensible bool, user znode.Stat) int64 {
	if previous, ok := findToken(earlier, token.Name); ok && extensible && previous.EndMS < token.EndMS {
		return min(user.MtimeMS, previous.EndMS)
	}
	return user.CtimeMS
}

func findToken(tokens []access.Token, name string) (access.Token, bool) {
	for _, t := range tokens {
		if t.Name == name {
			return t, true
		}
	}
	return access.Token{}, false
}

// usedTokens returns the token secrets that are in use, meaning that the time since their last use
// is no longer than their warning period. A token that was issued for a single job therefore
// expires without a warning. Using any secret of a token also counts as using its newest secret,
// which the client will need next.
//
// A secret that a rotation has replaced stays valid for a grace period. Clients are expected to use
// it early in that period, and some present it once more when it expires. Neither case needs a
// warning, so a replaced secret is included only if it was used during its warning period and has
// not yet expired.
func (m *monitor) usedTokens(now time.Time) map[tokenTerm]expiringCredential {
	uses, used := m.replica.auth.door.TokenUses(), map[tokenTerm]expiringCredential{}
	m.replica.read(func(st *store) {
		issued := m.issueDates.current(st)
		for _, use := range uses {
			user, _ := st.Access().User(use.User)
			_, member := st.Access().Home(use.User)
			for i, token := range user.Tokens {
				if token.Name != use.Name {
					continue
				}
				term, ends := tokenTerm{use.User, token.Name, token.EndMS}, time.UnixMilli(token.EndMS)
				beganMS := issued[term]
				next, replaced := findToken(user.Tokens[i+1:], token.Name)
				if replaced {
					beganMS = max(beganMS, issued[tokenTerm{use.User, next.Name, next.EndMS}])
				}
				period := min(ends.Sub(time.UnixMilli(beganMS)).Abs()/tokenWarningShare, tokenWarningMax)
				c := expiringCredential{user: use.User, warn: ends.Add(-period), until: ends}
				inUse := now.Sub(use.Last) <= period
				if replaced {
					inUse = token.Hash == use.Hash && use.Last.After(c.warn) && now.Before(ends)
				}
				if !inUse {
					continue
				}
				c.title, c.do = tokenAdvice(use, replaced, member && now.Before(ends))
				used[term] = c
			}
		}
	})
	return used
}

func tokenAdvice(use login.TokenUse, replaced, extensible bool) (title, do string) {
	title = fmt.Sprintf("token %s of user %s", use.Name, use.User)
	switch {
	case replaced:
		return "the previous secret of " + title, "give its clients the secret that cox user rotate printed; those with a token file switch when this one expires"
	case extensible:
		return title, "renew it with cox --token-file FILE user rotate, and install the new secret"
	}
	return title, fmt.Sprintf("issue another with cox user token %[1]s --name NEW, install it, then run cox user token %[1]s --revoke %[2]s", use.User, use.Name)
}

func (m *monitor) expiringTokens(now time.Time) (expiring []expiringCredential) {
	for _, t := range m.usedTokens(now) {
		if !now.Before(t.warn) {
			expiring = append(expiring, t)
		}
	}
	return expiring
}

func (m *monitor) writeTokenMetric(w io.Writer) {
	var first int64
	for _, t := range m.usedTokens(time.Now()) {
		if first == 0 || t.until.Unix() < first {
			first = t.until.Unix()
		}
	}
	metric.TokenNotAfterSeconds.WriteUint(w, uint64(first))
}
