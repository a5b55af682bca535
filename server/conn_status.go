package server

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/ports/native"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// reportHealth sends the cluster's health or its watchers, and closes c. It needs no session.
func (c *conn) reportHealth() {
	ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
	defer cancel()
	var report any
	if c.hello.Capabilities&wire.CanListWatchers != 0 {
		report = map[string]clusterWatchers{"watchers": c.visibleWatchers(ctx)}
	} else {
		report = c.cluster.clusterFor(ctx, c.seesUser)
	}
	text, err := json.Marshal(report)
	if err != nil {
		c.disconnect(wire.CodeRuntimeInconsistency, err.Error())
		return
	}
	c.respondAndClose(wire.AppendWelcome(nil, &wire.Welcome{
		Code: wire.CodeOK, Version: wire.ProtocolVersion, Server: c.me, Zxid: c.replica.zxid(),
		Cluster: c.replica.clusterID(), Health: string(text),
	}))
}

// seesUser reports whether c could list the sessions of user.
func (c *conn) seesUser(user string) (sees bool) {
	c.replica.read(func(st *store) {
		c.mu.Lock()
		defer c.mu.Unlock()
		home, _ := st.Access().Home(user)
		sees = !st.emptied && native.SeesClient(st.State, c.access(), user, home.Name)
	})
	return sees
}

// visibleWatchers returns the watchers whose sessions c is permitted to list. It returns nil
// without a quorum, because outdated permissions might reveal too many.
func (c *conn) visibleWatchers(ctx context.Context) clusterWatchers {
	all, visible := c.cluster.watchers(ctx), clusterWatchers{}
	if !c.freshness.awaitCurrent() {
		return nil
	}
	for server, w := range all {
		c.replica.read(func(st *store) {
			c.mu.Lock()
			defer c.mu.Unlock()
			if st.emptied {
				return
			}
			w.List = slices.DeleteFunc(slices.Clone(w.List), func(w health.Watcher) bool {
				if id := session.ID(w.Session); id != 0 {
					_, live := st.Sessions().Get(id) // the user of an ended session is unknown
					return !live || !native.SeesClient(st.State, c.access(), st.UserOf(id), st.NamespaceOf(id))
				}
				return !native.SeesClient(st.State, c.access(), w.User, w.Namespace)
			})
			visible[server] = largest(w, watchersMax/len(all))
		})
	}
	return visible
}
