package transport

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// resolveEvery is how often the members' host names are looked up in advance.
const resolveEvery = 5 * time.Second

// resolvePeers periodically resolves the members' host names to keep them cached, until the
// transport closes. Followers do not connect to each other before an election, and the name servers
// may be down by then.
func (t *Transport) resolvePeers() {
	for {
		for _, addr := range t.cfg.Book.Addrs(t.KnownReplicas()) {
			t.names.Prefetch(addr)
		}
		for _, member := range t.cfg.Book.Entries() {
			t.names.Prefetch(member.Addr)
		}
		if sleep.For(t.context, resolveEvery) != nil {
			return
		}
	}
}
