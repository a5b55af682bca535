package state

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/internal/core/deletions"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// ErrStopped is returned by [Snapshot.WriteTo] when it was stopped.
var ErrStopped = errors.New("snapshot stopped")

// Locker is the read lock on the state, which [Snapshot.WriteTo] holds while it copies a shard of
// the tree. If it also has a method MayHold() bool, WriteTo keeps the lock and copies further
// shards as long as that returns true.
type Locker interface {
	Lock()
	Unlock()
}

// Snapshot is the state at one point in time. It can be written while the state changes.
type Snapshot struct {
	tree       *znode.Snapshot
	zxid       znode.Zxid
	mark       Mark
	digest     uint64
	level      Level
	cluster    ClusterID
	clock      session.Clock
	extraSlack session.Clock // clock slack beyond session.MaxStepMS
	refills    session.Clock // State.refillsUntil
	servers    []session.ServerRecord
	sessions   []session.Record
	tombstones []session.Tombstone
	callers    map[session.ID]*caller
	imported   imported
	observers  observers
	keys       []*keyRecord
	positions  positions
	refounding bool
	migration  migration.State
	mirrors    []wire.MirrorState
	forgotten  []forgottenMirror
	inherited  []*keyRecord
	etcd       etcdState
	deletions  []deletions.Entry
	reaped     reapedQueues
	heads      heads
	election   election
	overdrafts []znode.Overdraft
	itemTick   int64
	uploads    uploads
	marks      marks
}

// Snapshot returns a snapshot, which must be closed. It copies the session table but not the tree,
// so its cost is independent of the number of znodes.
func (s *State) Snapshot() *Snapshot {
	n := &Snapshot{tree: s.tree.Snapshot(), zxid: s.zxid, mark: s.mark, digest: s.Digest(), level: s.level, cluster: s.cluster}
	n.clock, n.servers, n.sessions, n.tombstones = s.sessions.Snapshot()
	n.extraSlack = s.sessions.Slack() - session.MaxStepMS
	n.refills, n.reaped = s.refillsUntil, s.reapedQueues.clone()
	n.callers, n.imported, n.observers = maps.Clone(s.callers.known), s.imported, s.observers
	n.keys, n.refounding = s.keys.all(), s.refounding
	n.overdrafts, n.itemTick = s.tree.Overdrafts(), s.tree.ItemTick()
	n.positions, n.uploads = slices.Clone(s.positions), s.uploads.clone()
	n.migration, n.mirrors, n.marks = s.migration, slices.Clone(s.mirrors), s.marks.clone()
	n.forgotten, n.inherited = slices.Clone(s.forgotten), s.inherited.all()
	n.deletions, n.heads, n.election = s.deletions.Entries(), s.heads.clone(), s.election
	n.etcd = etcdState{epoch: s.etcd.epoch, writes: slices.Clone(s.etcd.writes)}
	return n
}

// DropNodes empties the tree of a state that is about to be replaced. The state must not be used
// for anything else afterwards.
func (s *State) DropNodes() {
	s.tree, s.changes, s.results, s.effects, s.replacedACLs = znode.NewTree(), nil, nil, nil, nil
}

// Close releases the old versions of nodes that the tree has kept for the snapshot.
func (n *Snapshot) Close() { n.tree.Close() }

// Zxid returns the zxid of the last transaction in the snapshot.
func (n *Snapshot) Zxid() znode.Zxid { return n.zxid }

// Digest returns the digest of the state in the snapshot.
func (n *Snapshot) Digest() uint64 { return n.digest }

// Cluster returns the identity of the cluster.
func (n *Snapshot) Cluster() ClusterID { return n.cluster }

// Size returns the number of nodes excluding the root, their total data size, and the number of
// sessions.
func (n *Snapshot) Size() (nodes, dataBytes int64, sessions int) {
	return n.tree.Len(), n.tree.DataBytes(), len(n.sessions)
}

// The sections of a snapshot. Each value in the stream is an array that begins with one of these.
const (
	sectionHeader    = 1 // [1, version, zxid, mark clock, mark digest, clock]; format 3 adds level, cluster ID
	sectionServer    = 2
	sectionSession   = 3
	sectionZnode     = 4
	sectionTrailer   = 5 // [5, servers, sessions, znodes, digest, tombstones]: the last record
	sectionTombstone = 6 // the tombstone of an ended session; these follow the sessions
	sectionImported  = 8 // [8, id, next part, ended]: import progress, if any
	sectionObservers = 9 // [9, changes, [server, …]], if there was a change
	sectionIdentity  = 7 // [7, session, identity, owner if different]: follows its session

	sectionKey        = 10 // [10, user, key, request, expiry, reply, sequence, zxid, scope]: in expiry order
	sectionRefounding = 11 // [11]: the next entry is the first of a restored cluster
	sectionPosition   = 14 // [14, server, boot, number]: see [Order]
	sectionMigration  = 12 // [12, state], if the cluster was created for a take-over
	sectionMirror     = 15 // [15, mirror]: see [wire.MirrorState]; in path order
	sectionEtcd       = 16 // [16, epoch, [[server, boot, number], …]]: see etcdState
	sectionForgotten  = 17 // [17, hash, fence?]: see forgottenMirror; oldest first
	sectionInherited  = 18 // like sectionKey, for a key that a mirror copied from another cluster
	sectionDeletion   = 19 // [19, prefix, newest, previous]: see [deletions.Entry]
	sectionHead       = 20 // [20, root, revision, changed, [path, …]]: see heads
	sectionElection   = 21 // [21, term, clock, import zxid?]
	sectionSlack      = 22 // [22, ms]: the clock's slack beyond the default, if any
	sectionOverdraft  = 23 // [23, path, limit, amount]: see [znode.Overdraft]
	sectionItemTick   = 24 // [24, tick]: see [znode.Tree.ItemTick]
	sectionRefills    = 25 // [25, clock]: when all token buckets are full
	sectionReaped     = 26 // [26, generation, hash]: see reapedQueues
	sectionUploader   = 27 // [27, server, boot, number]: a server's latest upload
	sectionUpload     = 28 // [28, server, boot, number, user, key, clock, closed, [part, …]]
	sectionMarks      = 29 // [29, …]: see marks
)

// WriteTo writes the snapshot to w in the format described in chunk.go. It holds shared only while
// it copies node pointers; see [Locker]. It returns [ErrStopped] if stop is closed, or any error
// from w.
func (n *Snapshot) WriteTo(w io.Writer, shared Locker, stop <-chan struct{}) error {
	return n.write(w, shared, stop, func(int) {})
}

// Consume is like WriteTo, but releases nodes as it writes them, so that overwritten values can be
// freed sooner. Afterwards the snapshot can only be closed.
func (n *Snapshot) Consume(w io.Writer, shared Locker, stop <-chan struct{}) error {
	return n.write(w, shared, stop, n.tree.Release)
}

func (n *Snapshot) write(w io.Writer, shared Locker, stop <-chan struct{}, written func(shard int)) error {
	out := newChunkWriter(w)
	fields, version := 6, uint64(snapshotVersionFirst)
	if n.level > feature.First {
		fields, version = 8, SnapshotVersion
	}
	b := out.begin(fields, sectionHeader)
	b = wire.AppendUint(b, version)
	b = wire.AppendUint(b, uint64(n.zxid))
	b = wire.AppendInt(b, int64(n.mark.Clock))
	b = wire.AppendUint(b, n.mark.Digest)
	b = wire.AppendInt(b, int64(n.clock))
	if n.level > feature.First {
		b = wire.AppendUint(b, uint64(n.level))
		b = wire.AppendBytes(b, n.cluster[:])
	}
	out.end(b)
	for i := range n.servers {
		out.end(appendServer(out.begin(serverFields, sectionServer), &n.servers[i]))
	}
	for i := range n.sessions {
		fields := sessionFields
		if n.sessions[i].Name != "" {
			fields++
		}
		out.end(appendSession(out.begin(fields, sectionSession), &n.sessions[i]))
		if k := n.callers[n.sessions[i].ID]; k != nil {
			fields := identityFields
			if k.owner != k.identity.User {
				fields++
			}
			b := wire.AppendUint(out.begin(fields, sectionIdentity), uint64(n.sessions[i].ID))
			b = wire.AppendIdentity(b, &k.identity)
			if fields > identityFields {
				b = wire.AppendString(b, k.owner)
			}
			out.end(b)
		}
	}
	for i := range n.tombstones {
		fields := tombstoneFields
		if n.tombstones[i].Payer != "" {
			fields++
		}
		out.end(appendTombstone(out.begin(fields, sectionTombstone), &n.tombstones[i]))
	}
	if i := &n.imported; i.id != 0 {
		b := wire.AppendUint(out.begin(importedFields, sectionImported), i.id)
		out.end(wire.AppendBool(wire.AppendUint(b, i.next), i.ended))
	}
	if n.observers.changes > 0 {
		out.end(n.observers.appendTo(out.begin(observersFields, sectionObservers)))
	}
	for _, r := range n.keys {
		out.end(r.appendTo(out.begin(r.fields(), sectionKey)))
	}
	for _, p := range n.positions {
		out.end(p.appendTo(out.begin(positionFields, sectionPosition)))
	}
	if n.refounding {
		out.end(out.begin(1, sectionRefounding))
	}
	if n.migration.Phase != migration.None {
		out.end(n.migration.AppendTo(out.begin(2, sectionMigration)))
	}
	for i := range n.mirrors {
		out.end(wire.AppendMirrorState(out.begin(2, sectionMirror), &n.mirrors[i]))
	}
	for _, f := range n.forgotten {
		out.end(f.appendTo(out.begin(f.fields(), sectionForgotten)))
	}
	for _, r := range n.inherited {
		out.end(r.appendTo(out.begin(r.fields(), sectionInherited)))
	}
	if !n.etcd.empty() {
		out.end(n.etcd.appendTo(out.begin(etcdFields, sectionEtcd)))
	}
	for _, e := range n.deletions {
		out.end(e.AppendTo(out.begin(1+deletions.Fields, sectionDeletion)))
	}
	n.heads.write(out)
	n.reaped.write(out)
	n.uploads.write(out)
	if !n.marks.empty() {
		out.end(n.marks.appendTo(out.begin(marksFields, sectionMarks)))
	}
	if n.election != (election{}) {
		out.end(n.election.appendTo(out.begin(n.election.fields(), sectionElection)))
	}
	if n.refills != 0 {
		out.end(wire.AppendInt(out.begin(2, sectionRefills), int64(n.refills)))
	}
	if n.extraSlack > 0 {
		out.end(wire.AppendInt(out.begin(2, sectionSlack), int64(n.extraSlack)))
	}
	for _, o := range n.overdrafts {
		out.end(appendOverdraft(out.begin(overdraftFields, sectionOverdraft), o))
	}
	if n.itemTick != 0 {
		out.end(wire.AppendInt(out.begin(2, sectionItemTick), n.itemTick))
	}
	nodes, copied := 0, 0
	for shard := range n.tree.Shards() {
		select {
		case <-stop:
			return ErrStopped
		default:
		}
		if shard == copied {
			copied = n.copyShards(shard, shared)
		}
		for some := range slices.Chunk(n.tree.Sort(shard), prefetchNodes) {
			prefetch(some)
			for _, node := range some {
				r := node.Record()
				out.end(wire.AppendRecord(out.begin(1+wire.RecordFields(&r), sectionZnode), &r))
			}
			nodes += len(some)
		}
		written(shard)
		if out.err != nil {
			return out.err
		}
	}
	b = out.begin(6, sectionTrailer)
	b = wire.AppendUint(b, uint64(len(n.servers)))
	b = wire.AppendUint(b, uint64(len(n.sessions)))
	b = wire.AppendUint(b, uint64(nodes))
	b = wire.AppendUint(b, n.digest)
	out.end(wire.AppendUint(b, uint64(len(n.tombstones))))
	return out.close()
}

// copyShards takes the lock and copies the node pointers of shard number first. It continues with
// the following shards while it may keep the lock (see [Locker]), and returns the number of the
// first shard that it has not copied.
func (n *Snapshot) copyShards(first int, shared Locker) (next int) {
	shared.Lock()
	defer shared.Unlock()
	n.tree.Shard(first)
	holder, ok := shared.(interface{ MayHold() bool })
	for next = first + 1; next < n.tree.Shards() && ok && holder.MayHold(); next++ {
		n.tree.Shard(next)
	}
	return next
}

// prefetchNodes is how many small nodes fit in a core's L1 cache.
const prefetchNodes = 64

// prefetch loads nodes into the CPU cache. They are scattered over the heap, and a loop this short
// lets the CPU overlap their cache misses. The result exists only to keep the compiler from
// removing the loads.
//
//go:noinline
func prefetch(nodes []*znode.Node) (sum byte) {
	for _, n := range nodes {
		path, data := n.Path(), n.Data()
		sum += path[0] + path[len(path)-1] + byte(n.Kind())
		if len(data) > 0 {
			sum += data[0] + data[len(data)-1]
		}
	}
	return sum
}

// Damaged is the error for a snapshot that cannot be restored.
type Damaged struct{ Detail string }

func (d *Damaged) Error() string {
	return "the snapshot is damaged or of another release: " + d.Detail
}

// Restore reads a snapshot and returns its state. It verifies the checksums, the records, the tree
// structure and the digest. It fails with [*Damaged] or an error from r.
func Restore(r io.Reader) (*State, error) { return RestoreWith(r, znode.NewLoader()) }

// NodeLoader builds a tree like [znode.Loader].
type NodeLoader interface {
	Add(znode.Record) *znode.Error
	Finish() (*znode.Tree, *znode.Error)
}

// RestoreWith is like [Restore] but builds the tree with nodes, which may do so concurrently.
func RestoreWith(r io.Reader, nodes NodeLoader) (*State, error) {
	l := restorer{nodes: nodes, state: State{level: feature.First}}
	l.add = func(node znode.Record) error {
		if e := l.nodes.Add(node); e != nil {
			return &Damaged{e.Error()}
		}
		return nil
	}
	if err := readChunks(r, l.value); err != nil {
		return nil, err
	}
	return l.finish()
}

// ReadNodes calls visit for each node in a snapshot, in [znode.CompareStored] order, without
// retaining them. It verifies the checksums and record counts, but not the tree structure. It fails
// with [*Damaged] or an error from r or visit.
func ReadNodes(r io.Reader, visit func(znode.Record) error) error {
	last := ""
	l := restorer{state: State{level: feature.First}}
	l.add = func(node znode.Record) error {
		if last != "" && znode.CompareStored(last, node.Path) >= 0 {
			return &Damaged{"its nodes are in the wrong order"}
		}
		last = node.Path
		return visit(node)
	}
	err := readChunks(r, l.value)
	if err == nil && !l.trailer {
		err = errNoTrailer
	}
	return err
}

var errNoTrailer = &Damaged{"its end is missing"}

// restorer builds a state from the values of a snapshot.
type restorer struct {
	add func(znode.Record) error // called for each node

	state      State
	clock      session.Clock
	extraSlack session.Clock // clock slack beyond session.MaxStepMS
	servers    []session.ServerRecord
	sessions   []session.Record
	tombstones []session.Tombstone
	overdrafts []znode.Overdraft
	itemTick   int64
	nodes      NodeLoader
	count      uint64
	digest     uint64
	header     bool
	trailer    bool
}

func (l *restorer) value(d *wire.Decoder) error {
	fields := d.Array(1, wire.FieldsMax)
	section := d.Uint8()
	want := 0
	switch {
	case d.Err() != nil:
	case l.trailer:
		return &Damaged{"there is more behind its end"}
	case !l.header != (section == sectionHeader):
		return &Damaged{"its header is not at the beginning, and only there"}
	case section == sectionHeader:
		want = 6
		l.header = true
		version := d.Uint()
		if version < 1 || version > SnapshotVersion {
			return &Damaged{fmt.Sprintf("it has format %d, this release reads 1 to %d", version, SnapshotVersion)}
		}
		l.state.zxid = znode.Zxid(d.Uint())
		l.state.mark = Mark{Clock: session.Clock(d.Int()), Digest: d.Uint()}
		l.clock = session.Clock(d.Int())
		if version > snapshotVersionFirst {
			want = 8
			l.state.level, l.state.cluster = Level(d.Uint()), decodeCluster(d)
			if d.Err() == nil && (l.state.level <= feature.First || l.state.level > LevelNewest) {
				return &Damaged{unsupported(l.state.level)}
			}
		}
	case section == sectionServer:
		want = serverFields
		l.servers = append(l.servers, decodeServer(d))
	case section == sectionSession:
		want = min(max(fields, sessionFields), sessionFields+1)
		l.sessions = append(l.sessions, decodeSession(d, fields))
	case section == sectionIdentity && l.state.has(feature.Access):
		want = min(max(fields, identityFields), identityFields+1)
		id, who := session.ID(d.Uint()), d.Identity()
		owner := who.User
		if fields > identityFields {
			owner = d.String()
		}
		if d.Err() == nil {
			l.state.callers.identify(id, who, owner)
		}
	case section == sectionImported && l.state.has(feature.ZooKeeper):
		want = importedFields
		l.state.imported = imported{id: d.Uint(), next: d.Uint(), ended: d.Bool()}
	case section == sectionObservers && l.state.has(feature.Observers):
		want = observersFields
		l.state.observers = decodeObservers(d)
	case section == sectionKey && l.state.has(feature.Idempotency):
		want = keyFields
		if fields > want && l.state.has(feature.Accounts) {
			want++
		}
		if fields > want && l.state.has(feature.Breaks) {
			want = scopedKeyFields
		}
		l.state.keys.add(decodeKeyRecord(d, want))
	case section == sectionInherited && l.state.has(feature.Breaks):
		want = scopedKeyFields
		l.state.inherited.add(decodeKeyRecord(d, want))
	case section == sectionForgotten && l.state.has(feature.Breaks):
		f := forgottenMirror{root: decodeFingerprint(d)}
		if fields > f.fields() && l.state.has(feature.Failovers) {
			f.fence = znode.Zxid(d.Uint())
		}
		want, l.state.forgotten = f.fields(), append(l.state.forgotten, f)
	case section == sectionPosition && l.state.has(feature.Pipelined):
		want = positionFields
		l.state.positions = append(l.state.positions, decodePosition(d))
	case section == sectionRefounding:
		want, l.state.refounding = 1, true
	case section == sectionMigration && l.state.has(feature.Migration):
		want, l.state.migration = 2, migration.DecodeState(d)
	case section == sectionMirror && l.state.has(feature.Mirror):
		want, l.state.mirrors = 2, append(l.state.mirrors, d.MirrorState())
	case section == sectionEtcd && l.state.has(feature.Etcd):
		want, l.state.etcd = etcdFields, decodeEtcdState(d)
	case section == sectionDeletion && l.state.has(feature.Breaks):
		want = 1 + deletions.Fields
		l.state.deletions.Put(deletions.DecodeEntry(d))
	case section == sectionHead && l.state.has(feature.Heads):
		want = headFields
		l.state.heads.decode(d)
	case section == sectionElection && l.state.has(feature.Heads):
		want = l.state.election.decode(d, fields)
	case section == sectionReaped && l.state.level == feature.Recipes:
		want = reapedFields
		l.state.reapedQueues.decode(d)
	case section == sectionRefills && l.state.has(feature.Refills):
		want, l.state.refillsUntil = 2, session.Clock(d.Int())
	case section == sectionSlack && l.state.has(feature.Slack):
		want, l.extraSlack = 2, session.Clock(d.Int())
	case section == sectionOverdraft && l.state.has(feature.Headroom):
		want, l.overdrafts = overdraftFields, append(l.overdrafts, decodeOverdraft(d))
	case section == sectionItemTick && l.state.has(feature.Recipes):
		want, l.itemTick = 2, d.Int()
	case section == sectionUploader && l.state.has(feature.Parts):
		want, l.state.uploads.newest = positionFields, append(l.state.uploads.newest, decodePosition(d))
	case section == sectionUpload && l.state.has(feature.Parts):
		want, l.state.uploads.all = uploadFields, append(l.state.uploads.all, decodeUpload(d))
	case section == sectionMarks && l.state.has(feature.RestoreMarks):
		want, l.state.marks = marksFields, decodeMarks(d)
	case section == sectionTombstone:
		want = tombstoneFields
		if fields > want && l.state.has(feature.Accounts) {
			want++
		}
		l.tombstones = append(l.tombstones, decodeTombstone(d, want))
	case section == sectionZnode:
		want = fields
		r := d.Record(fields - 1)
		l.count++
		if d.Err() == nil {
			if err := l.add(r); err != nil {
				return err
			}
		}
	case section == sectionTrailer:
		want = 5
		l.trailer = true
		servers, sessions, nodes := d.Uint(), d.Uint(), d.Uint()
		l.digest = d.Uint()
		tombstones := uint64(0)
		if fields > want { // format 1 has no tombstones
			want++
			tombstones = d.Uint()
		}
		if servers != uint64(len(l.servers)) || sessions != uint64(len(l.sessions)) || tombstones != uint64(len(l.tombstones)) || nodes != l.count {
			return &Damaged{"its end counts other records than there are"}
		}
	default:
		return &Damaged{fmt.Sprintf("a section of unknown kind %d", section)}
	}
	for range max(fields, want) - want {
		d.Skip()
	}
	if err := d.Err(); err != nil {
		return &Damaged{err.Error()}
	}
	return nil
}

func (l *restorer) finish() (*State, error) {
	if !l.trailer {
		return nil, errNoTrailer
	}
	tree, e := l.nodes.Finish()
	if e != nil {
		return nil, &Damaged{e.Error()}
	}
	table, err := session.Restore(l.clock, session.MaxStepMS+l.extraSlack, l.servers, l.sessions, l.tombstones)
	if err != nil {
		return nil, &Damaged{err.Error()}
	}
	s := new(l.state) // copy the state, so that it does not keep the restorer's buffers in memory
	s.tree, s.sessions = tree, table
	if s.has(feature.Access) {
		s.load()
	}
	for _, o := range l.overdrafts {
		tree.SetOverdraft(o)
	}
	tree.SetItemTick(l.itemTick)
	s.recount()
	s.findRefilling()
	if got := s.Digest(); got != l.digest {
		return nil, &Damaged{fmt.Sprintf("its digest is %016x, what was read has %016x", l.digest, got)}
	}
	return s, nil
}
