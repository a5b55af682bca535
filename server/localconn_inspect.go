package server

import (
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	departuresStep = 4096 // changes per acquisition of the state lock
	promptMS       = 2000 // a write that is applied later than this was delayed or replayed
)

// Precheck returns why the client's operation on path would fail, or nil. See [znode.Tree.Precheck].
func (l *localConn) Precheck(kind znode.OpKind, path string) *znode.Error {
	err := &znode.Error{Code: znode.CodeNoAuth, Path: path, Detail: "the connection to the server has closed"}
	l.asClient(func(st *store, caller *access.Caller) { err = st.Precheck(caller, kind, path) })
	return err
}

// Audience returns what gives access to the node at path, besides its ACL.
func (l *localConn) Audience(path string) (a inprocess.Audience) {
	l.asClient(func(st *store, caller *access.Caller) {
		a.Namespaced = st.Access().NamespaceAt(path) != ""
		a.Open = st.CallerOf(access.Identity{}).Allowed(access.Read, path, nil)
		if !caller.Administrator() || access.Reserved(path) {
			return
		}
		st.Tree().Walk(access.RoleRoot, access.RoleRoot, func(n *znode.Node) bool {
			grants, _ := access.ParseRole(nodepath.Name(n.Path()), string(n.Data())) // validated when it was written
			for _, g := range grants {
				if g.Covers(path) {
					a.Grants = append(a.Grants, g)
				}
			}
			return true
		})
	})
	return a
}

// Departures visits the ephemeral and TTL nodes that were deleted after zxid, oldest first, as far as
// the history reaches. It ignores permissions. The visit is complete after the transaction since,
// which is no later than the time sinceMS.
func (l *localConn) Departures(zxid znode.Zxid, visit func(inprocess.Departure)) (since znode.Zxid, sinceMS int64) {
	r := l.server.replica
	startedMS := time.Now().UnixMilli() - int64(r.now())
	scan := watch.DepartureScan{After: zxid}
	for more := true; more; {
		var found []watch.Departure
		r.read(func(st *store) {
			if st.history.Floor() > scan.After {
				oldest, ok := st.history.OldestMS()
				if !ok {
					oldest = int64(st.appliedAt)
				}
				since, sinceMS = st.history.Floor(), startedMS+oldest
			}
			found, more = scan.Step(st.history, departuresStep)
		})
		for _, d := range found {
			visit(inprocess.Departure{
				Path: d.Path, Czxid: d.Czxid, Zxid: d.Zxid, SeenMS: startedMS + d.AtMS, Prompt: startedMS-d.OffsetMS < promptMS,
			})
		}
	}
	return since, sinceMS
}
