package server

import (
	"bytes"
	"encoding/json"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// orphanScanNodes is how many nodes are visited at a time, so as not to block Apply.
const orphanScanNodes = 1000

// OrphanedInstances returns the service instances whose sessions are detached and whose health
// checks this server must run. It is for use by package gateway. A server checks the instances
// whose sessions were last attached to it, because that connection showed that the server can reach
// them. The leader also checks the instances whose last server has no lease.
func (s *Server) OrphanedInstances() (orphans []inprocess.Orphan) {
	var registries []string
	s.replica.read(func(st *store) {
		if st.Sessions().Detached() == 0 {
			return
		}
		registries = append(registries, layout.ServicesRoot)
		for n := range st.Namespaces("") {
			registries = append(registries, access.NamespacePath(n.Name)+layout.ServicesRoot)
		}
	})
	for _, registry := range registries {
		for o, data := range s.detachedNodes(registry) {
			var record struct{ Check json.RawMessage } // the Check field of a [layout.Instance]
			if bytes.Contains(data, []byte(`"check"`)) && json.Unmarshal(data, &record) == nil {
				o.Check = string(record.Check)
				orphans = append(orphans, o)
			}
		}
	}
	return orphans
}

// detachedNodes returns the candidates for [Server.OrphanedInstances] below root, with their data.
func (s *Server) detachedNodes(root string) map[inprocess.Orphan][]byte {
	found, leads := map[inprocess.Orphan][]byte{}, s.monitor.raft.IsLeader()
	oneMachine := raftaddr.Loopback(s.config.AdvertiseRaftAddr)
	for after, visited := "", orphanScanNodes; visited == orphanScanNodes; {
		visited = 0
		s.replica.read(func(st *store) {
			st.Tree().Walk(root, after, func(n *znode.Node) bool {
				owner, open := st.Sessions().Get(session.ID(n.Stat().Owner))
				if open && !owner.Attached && (owner.Server == s.me || leads && !st.Sessions().Live(owner.Server)) {
					o := inprocess.Orphan{Session: owner.ID, Path: n.Path(), Authorized: s.couldWrite(st, owner.ID, n)}
					o.Remote = owner.Server != s.me && !oneMachine
					found[o] = n.Data()
				}
				after = n.Path()
				visited++
				return visited < orphanScanNodes
			})
		})
	}
	return found
}

// couldWrite reports whether a session's latest login is still valid and may write n.
func (s *Server) couldWrite(st *store, id session.ID, n *znode.Node) bool {
	who := st.IdentityOf(id)
	return s.logins.auth.valid(who, &login.Cluster{User: st.Access().User}) && st.CallerOf(who).Allowed(access.Write, n.Path(), n.ACL())
}
