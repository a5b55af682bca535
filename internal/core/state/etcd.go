package state

import (
	"iter"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// foreignRevisionMax limits how far a non-administrator may advance the zxid to continue from an
// etcd cluster's revision, which is allowed only if no login is required. etcd itself would need
// three years at 10,000 writes per second to reach this revision.
const foreignRevisionMax = 1 << 40

const etcdFields = 3 // fields in a snapshot record, including the section number

// etcdState holds the replicated state for etcd clients that is not stored in the tree. It is empty
// below [feature.Etcd].
type etcdState struct {
	// epoch is the zxid after the latest jump in the zxid sequence. Earlier revisions may be those
	// of another cluster.
	epoch znode.Zxid
	// writes holds the number of each server's latest etcd write. These writes have no session, so
	// this is what keeps a resent entry from applying them twice.
	writes positions
}

func (e *etcdState) empty() bool { return e.epoch == 0 && len(e.writes) == 0 }

func (e *etcdState) appendTo(b []byte) []byte {
	b = wire.AppendArray(wire.AppendUint(b, uint64(e.epoch)), len(e.writes))
	for _, p := range e.writes {
		b = p.appendTo(wire.AppendArray(b, 3))
	}
	return b
}

func decodeEtcdState(d *wire.Decoder) etcdState {
	e := etcdState{epoch: znode.Zxid(d.Uint())}
	for range d.Array(0, CommandsMax) {
		d.Array(3, 3)
		e.writes = append(e.writes, decodePosition(d))
	}
	return e
}

// Etcd adds a write from an etcd client to the keyspace at root. request is an encoded [kv.Op].
// number counts the proposing server's etcd writes in this boot. If it does not exceed the number
// of that server's last applied etcd write, the write fails with [wire.CodeForgotten] and changes
// nothing. client identifies the connection in the [RepliedEtcd] effect. Etcd has no effect below
// [feature.Etcd].
func (b *Batch) Etcd(number uint64, client session.ID, who *access.Identity, root string, request []byte) {
	b.begin(commandEtcd, 5)
	b.commands = wire.AppendUint(b.commands, number)
	b.commands = wire.AppendIdentity(wire.AppendUint(b.commands, uint64(client)), who)
	b.commands = wire.AppendBytes(wire.AppendString(b.commands, root), request)
}

// Keyspace returns the etcd keyspace at root as caller may see it. The view has no history of past
// changes.
func (s *State) Keyspace(root string, caller *access.Caller) kv.View {
	v := kv.View{
		Space: keyspace.At(root), Tree: s.tree, Deletions: s.Deletions(), Caller: caller,
		Revision: max(s.zxid, kv.FirstRevision), Epoch: s.etcd.epoch, ClockMS: int64(s.paddedClock()),
		Head: s.heads.of(root), Election: s.election.Election, ReaderLeases: s.has(feature.ReaderLeases),
	}
	for i := range s.mirrors {
		if m := &s.mirrors[i]; m.Phase != wire.MirrorStandby && nodepath.Within(v.Keys, m.Path) {
			v.Floor = m.Fence // clients may still hold revisions from the mirror's source
		}
	}
	v.Floor = max(v.Floor, s.ResumeFloor(v.Keys))
	return v
}

// Keyspaces iterates in path order over the etcd keyspaces that have a parent node for keys or leases.
func (s *State) Keyspaces() iter.Seq[keyspace.Space] {
	return func(yield func(keyspace.Space) bool) {
		visit := func(namespace string, _ *znode.Node) bool {
			space := keyspace.At(keyspace.Root(namespace))
			return s.tree.Get(space.Keys) == nil && s.tree.Get(space.Leases()) == nil || yield(space)
		}
		if visit("", nil) {
			s.tree.Children(access.NamespaceParent, "", visit)
		}
	}
}

// LeaseLeftMS returns how long the etcd lease n has left. The result is negative if the lease is
// about to be deleted.
func (s *State) LeaseLeftMS(n *znode.Node) int64 {
	deadline, _ := kv.LeaseDeadline(n, s.election.Election)
	return min(deadline-int64(s.sessions.Clock()), n.Stat().TTLMS)
}

// replaceLeases gives the leased keys new leases for [State.Refound]. A lock holder could otherwise
// renew its lease, and never learn that the restore had lost its lock.
func (s *State) replaceLeases() {
	if !s.has(feature.Etcd) {
		return
	}
	var leases []*znode.Node
	for space := range s.Keyspaces() {
		s.tree.Children(space.Leases(), "", func(_ string, n *znode.Node) bool {
			// A lease with children stays, so that their data is not lost. A standby's leases are
			// replaced when it is promoted.
			if n.Kind() == znode.TTL && keyspace.IsLease(n.Path()) && n.Stat().NumChildren == 0 && n.Origin() == (znode.Origin{}) {
				leases = append(leases, n)
			}
			return true
		})
	}
	txn := znode.Txn{Zxid: s.zxid, ClockMS: int64(s.paddedClock())}
	for _, n := range leases {
		s.tree.ReplaceLease(txn, n, s.LeaseLeftMS(n))
	}
}

// Epoch returns the zxid after the latest jump in the zxid sequence, or 0 below [feature.Etcd].
func (s *State) Epoch() znode.Zxid { return s.etcd.epoch }

// skipTo sets the zxid to z, and starts a new etcd epoch if that skips any zxids.
func (s *State) skipTo(z znode.Zxid) {
	if z > s.zxid+1 && s.has(feature.Etcd) {
		s.etcd.epoch = z
	}
	s.zxid = z
}

// continueAfter advances the zxid to revision, a revision of another service such as etcd, so that
// later transactions have higher numbers. It does nothing if the zxid is already that high.
func (s *State) continueAfter(by session.ID, revision znode.Zxid) *znode.Error {
	txn := s.txn(by)
	switch {
	case revision <= s.zxid:
		return nil
	case revision > zxidMax/2:
		return &znode.Error{Code: znode.CodeBadArguments, Detail: "the other service cannot have revision " + revision.String()}
	case s.has(feature.MovedLeases) && revision <= shortZxid(txn.TimeMS) && s.mayStartMirror(by):
		// Starting a mirror would advance the zxid as far.
	case !txn.Caller.Administrator() && (revision > foreignRevisionMax || s.Access().Required() || s.NamespaceOf(by) != ""):
		return &znode.Error{Code: znode.CodeNoAuth, Path: "/", Detail: "advancing the cluster's revision needs an administrator"}
	}
	txn.Zxid = revision
	s.commit(txn, nil)
	return nil
}

// mayStartMirror reports whether the cluster is open to everyone, or the session administers its
// namespace.
func (s *State) mayStartMirror(by session.ID) bool {
	namespace := s.NamespaceOf(by)
	return !s.Access().Required() || namespace != "" && s.caller(by).AllowedThroughout(access.Admin, access.NamespacePath(namespace))
}

// ListEtcdKeys sets whether [State.LastWrite] includes an operation for each key that an etcd range
// delete or lease revocation deletes. By default it does. That list accounts for a third of the
// memory that such a delete needs.
func (s *State) ListEtcdKeys(list bool) { s.omitsKeys = !list }

// writeEtcd applies a [Batch.Etcd]. [State.LastWrite] then returns the operations that it
// attempted.
func (s *State) writeEtcd(number uint64, client session.ID, who access.Identity, root string, request []byte) {
	s.request.Reset()
	s.request.Kind = wire.Multi
	e := Effect{Kind: RepliedEtcd, Session: client, Detail: s.homeOf(who.User)}
	opsMax := kv.OpsMax
	if s.has(feature.Breaks) {
		opsMax = kv.OpsCeiling
	}
	switch op, err := kv.Decode(request, opsMax); {
	case !s.etcd.writes.advance(position{s.header.Server, s.header.Boot, number}):
		e.Failed = &znode.Error{Code: znode.Code(wire.CodeForgotten)}
	case !s.serves():
		e.Failed = &znode.Error{Code: znode.Code(wire.CodeBusy), Detail: "a ZooKeeper migration is in progress"}
	case err != nil:
		e.Failed = &znode.Error{Code: znode.Code(wire.CodeMarshalling), Detail: err.Error()}
	default:
		editor := recordingEditor{state: s}
		e.Etcd, e.Failed = s.transactEtcd(&editor, who, root, &op)
		e.Number = uint64(editor.attempted)
	}
	e.Zxid = s.zxid
	if e.Failed != nil {
		e.Code = wire.Code(e.Failed.Code)
	}
	s.effects = append(s.effects, e)
}

// deleteBytes is the memory for undoing, reporting and auditing one deletion.
const deleteBytes = 1 << 10

// extraDeletes returns how many keys an etcd request may delete beyond the usual limit, based on
// the capacity that the entry leaves free. Memory is the constraint because every replica needs it
// at the same moment, and again whenever it replays the entry.
func (s *State) extraDeletes() int {
	const unlimited = 1 << 30
	switch {
	case !s.has(feature.Breaks):
		return 0
	case s.capacity == 0:
		return unlimited
	}
	return int(min(max(s.capacity-s.Footprint(), 0)/deleteBytes, unlimited))
}

func (s *State) transactEtcd(editor *recordingEditor, who access.Identity, root string, op *kv.Op) (result *kv.Result, failed *znode.Error) {
	txn := s.txn(0)
	txn.Caller = s.CallerOf(who)
	view := s.Keyspace(root, txn.Caller)
	txn.Zxid = view.Revision + 1
	txn.Conditional, txn.Fenced = len(op.If) > 0, op.Fenced()
	s.limitSpace(&txn)
	if len(s.mirrors) > 0 {
		txn.Veto = directWriter{s, txn.Caller, who.User, nil}
	}
	s.changes, failed = s.tree.Edit(txn, s.changes, func(e *znode.Editor) (err *znode.Error) {
		editor.tree = e
		result, err = view.Write(op, s.extraDeletes(), editor)
		return err
	})
	if failed != nil {
		return nil, failed
	}
	// A request that changed nothing is in effect a read. Reject it if the keys have moved to
	// another cluster, because the data here is stale.
	if len(s.changes) == 0 && s.has(feature.ReadOnly) && s.Superseded(view.Keys, false) != nil {
		return nil, txn.Veto.Veto(view.Keys)
	}
	if own := len(s.changes); own > 0 {
		first := len(s.effects)
		s.commit(txn, s.changes)
		leased := s.effects[first].Changes[own:] // keys that commit deleted along with a revoked lease
		editor.recordKeys(len(leased), func(i int) string { return leased[i].Path })
	}
	return result, nil
}

// recordingEditor records the operations that it attempts, for [State.LastWrite].
type recordingEditor struct {
	state     *State
	tree      *znode.Editor
	attempted int
}

func (e *recordingEditor) Do(op znode.Op) *znode.Error { return e.tree.Do(e.record(op)) }

func (e *recordingEditor) DoPermitted(op znode.Op) *znode.Error {
	return e.tree.DoPermitted(e.record(op))
}

func (e *recordingEditor) record(op znode.Op) *znode.Op {
	request := &e.state.request
	e.attempted++
	request.Ops = append(growOps(request.Ops, 1), op)
	return &request.Ops[len(request.Ops)-1]
}

func (e *recordingEditor) Delete(nodes []*znode.Node) *znode.Error {
	attempted, err := e.tree.Delete(nodes)
	e.recordKeys(attempted, func(i int) string { return nodes[i].Path() })
	return err
}

func (e *recordingEditor) recordKeys(n int, path func(i int) string) {
	e.attempted += n
	if e.state.omitsKeys {
		return
	}
	request := &e.state.request
	request.Ops = growOps(request.Ops, n)
	for i := range n {
		request.Ops = append(request.Ops, znode.Op{Kind: znode.OpDelete, Path: path(i)})
	}
}

// growOps makes space for n more operations in one allocation. Appending them would leave four times
// the final size as garbage, and slices.Grow allocates twice under the race detector.
func growOps(ops []znode.Op, n int) []znode.Op {
	if n <= cap(ops)-len(ops) {
		return ops
	}
	return append(make([]znode.Op, 0, len(ops)+max(n, len(ops)/4)), ops...)
}
