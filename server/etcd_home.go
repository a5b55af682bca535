package server

import (
	"fmt"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/wire"
)

// etcdHome is a client's keyspace. etcd requests cannot specify a keyspace, so it is derived from
// the user's roles.
type etcdHome struct {
	root    string
	err     error  // set if the roles name several keyspaces
	version uint64 // see [state.State.AccessVersion]
}

// findHome returns the client's keyspace. The caller holds no lock.
func (c *etcdClient) findHome() *etcdHome {
	c.refreshMembership()
	home := c.home.Load()
	if home == nil || home.version != c.replica.published.accessVersion.Load() {
		c.replica.read(func(st *store) {
			home = etcdHomeOf(st.Access(), c.principal.Who())
			home.version = st.AccessVersion()
		})
		c.home.Store(home)
	}
	return home
}

// etcdHomeOf returns the keyspace of who. If the roles name several, it sets err instead of
// choosing one: otherwise granting a second role could hide the user's keys and let two clients
// hold the same lock.
func etcdHomeOf(t *access.Table, who access.Identity) *etcdHome {
	roots := keyspace.RootsOf(t, who)
	home := &etcdHome{root: roots[0]}
	if len(roots) > 1 {
		home.err = etcdError(wire.CodeBadArguments, fmt.Sprintf(
			"user %s has roles for several etcd keyspaces (%s); log in as a user with only one", who.User, strings.Join(roots, ", ")))
	}
	return home
}
