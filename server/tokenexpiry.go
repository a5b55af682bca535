package server

import (
	"fmt"
	"io"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// As for certificates, the warning period is the last fifth of a token's lifetime, and at most 30 days.
const (
	tokenWarningShare = 5
	tokenWarningMax   = 30 * 24 * time.Hour
)

// usedToken is a token that clients of this server depend on.
type usedToken struct {
	user, name string
	ends, warn time.Time
}

// usedTokens returns the tokens whose latest use is no older than their warning period. A token that was
// issued for one job therefore expires quietly.
func (m *monitor) usedTokens(now time.Time) (used []usedToken) {
	uses := m.replica.auth.door.TokenUses()
	m.replica.read(func(st *store) {
		for _, use := range uses {
			node := st.Tree().Get(nodepath.Join(access.UserRoot, use.User))
			if node == nil { // deleted, or a snapshot is being loaded
				continue
			}
			record, _ := st.Access().User(use.User)
			for _, token := range record.Tokens {
				if token.Hash != use.Hash {
					continue
				}
				// Tokens do not record when they were issued, but that changed their user's node.
				issued := time.UnixMilli(node.Stat().MtimeMS)
				ends := time.UnixMilli(token.EndMS)
				period := min(ends.Sub(issued).Abs()/tokenWarningShare, tokenWarningMax)
				if now.Sub(use.Last) <= period {
					used = append(used, usedToken{user: use.User, name: token.Name, ends: ends, warn: ends.Add(-period)})
				}
			}
		}
	})
	return used
}

// checkTokens names the tokens only in the log, because anyone can read problems in /readyz.
func (m *monitor) checkTokens(now time.Time) {
	var first time.Time
	expiring := map[string]bool{}
	for _, t := range m.usedTokens(now) {
		if now.Before(t.warn) {
			continue
		}
		if first.IsZero() || t.ends.Before(first) {
			first = t.ends
		}
		key := t.user + "/" + t.name
		if !m.expiringTokens[key] {
			m.log.Warn().Str("user", t.user).Str("token", t.name).Time("expires", t.ends).Msg("a token that is in use is about to expire")
		}
		expiring[key] = true
	}
	m.expiringTokens = expiring
	verb := "expires"
	if now.After(first) {
		verb = "expired"
	}
	m.problems.Set(now, !first.IsZero(), health.Problem{
		Code: health.TokenExpires, Server: uint64(m.me), What: fmt.Sprintf("a token that is in use %s on %s", verb, first.UTC().Format(time.DateTime)),
		Do: "find it with cox user list or in the log; replace it, then revoke it",
	}, "no token in use is about to expire")
}

func (m *monitor) writeTokenMetric(w io.Writer) {
	var first int64
	for _, t := range m.usedTokens(time.Now()) {
		if first == 0 || t.ends.Unix() < first {
			first = t.ends.Unix()
		}
	}
	metric.TokenNotAfterSeconds.WriteUint(w, uint64(first))
}
