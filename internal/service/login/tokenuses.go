package login

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/access"
)

// TokenUseFor is how long the last use of a token is remembered. It is just over a day, so that a
// token used by a daily job stays listed.
const TokenUseFor = 25 * time.Hour

// A TokenUse is the latest time at which a client presented a token, or was connected with it.
type TokenUse struct {
	User string
	Hash [32]byte // see [access.Token]
	Last time.Time
	Name string // the token's name
}

type tokenUses struct {
	mu     sync.Mutex // no other lock is acquired while it is held
	byHash map[[32]byte]TokenUse
}

func (u *tokenUses) note(user string, token *access.Token, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byHash == nil {
		u.byHash = map[[32]byte]TokenUse{}
	}
	u.byHash[token.Hash] = TokenUse{User: user, Hash: token.Hash, Last: now, Name: token.Name}
}

// TokenUses returns the latest use of each token that was used within [TokenUseFor], and forgets
// older uses.
func (d *Door) TokenUses() []TokenUse {
	u, now := &d.uses, d.now()
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.byHash, func(_ [32]byte, use TokenUse) bool { return now.Sub(use.Last) > TokenUseFor })
	return slices.Collect(maps.Values(u.byHash))
}
