package server

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/login"
	"github.com/coxswain-io/coxswain/znode"
)

// As for certificates, the warning period is the last fifth of a token's lifetime, and at most 30 days.
const (
	tokenWarningShare = 5
	tokenWarningMax   = 30 * 24 * time.Hour
)

// tokenTerm identifies a token's validity. A rotation that extends nothing continues the same term.
type tokenTerm struct {
	user, name string
	endMS      int64
}

// issueDates estimates when tokens were issued, which they do not record. Issuing one changes its
// user's node, so the estimate is that node's time when the term is first seen.
type issueDates struct {
	started time.Time // of the server

	mu      sync.Mutex
	version uint64              // of the access table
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
			changedSince := i < len(user.Tokens)-1 || !member && hasToken(user.Tokens[:i], token.Name)
			switch known, ok := d.byTerm[term]; {
			case ok:
				dates[term] = known
			case changedSince && stat.MtimeMS < d.started.UnixMilli():
				dates[term] = stat.CtimeMS // a restart has lost the date; warn early rather than late
			default:
				dates[term] = stat.MtimeMS
			}
		}
		return true
	})
	d.version, d.byTerm = st.Access().Version(), dates
	return dates
}

func hasToken(tokens []access.Token, name string) bool {
	return slices.ContainsFunc(tokens, func(t access.Token) bool { return t.Name == name })
}

// usedTokens returns the secrets whose latest use is no older than their warning period. A token that
// was issued for one job therefore expires quietly. A use also counts for the token's newest secret,
// on which the client will depend next.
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
				replaced := hasToken(user.Tokens[i+1:], token.Name)
				term, ends := tokenTerm{use.User, token.Name, token.EndMS}, time.UnixMilli(token.EndMS)
				period := min(ends.Sub(time.UnixMilli(issued[term])).Abs()/tokenWarningShare, tokenWarningMax)
				if now.Sub(use.Last) > period || replaced && token.Hash != use.Hash {
					continue
				}
				c := expiringCredential{user: use.User, warn: ends.Add(-period), until: ends}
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
