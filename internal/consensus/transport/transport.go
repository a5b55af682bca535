package transport

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/internal/offers"
	"github.com/coxswain-io/coxswain/internal/consensus/loglines"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/lni/dragonboat/v4/raftpb"
)

// Config configures a [Transport].
type Config struct {
	// Listener is the raft port. The transport closes it.
	Listener net.Listener
	// Credentials secure all connections. If nil, connections use plaintext.
	Credentials *tlsfiles.Credentials
	// Plaintext also allows connections to and from members without TLS, for a rolling migration.
	Plaintext bool
	// Insecure allows plaintext connections to other machines.
	Insecure bool
	// Shard is the ID of the Raft group.
	Shard uint64
	// Replica and Cluster are this server's ID and cluster name.
	Replica uint64
	Cluster string
	// Members maps the initial members' IDs to Raft addresses. It is empty if this replica joins
	// later.
	Members map[uint64]string
	// Book holds the addresses of moved members. If nil, no member has moved.
	Book *addressbook.Book
	// Joins is set if the replica waits to be added to a cluster, see [Transport.Callers].
	Joins bool

	// Dial opens connections. If nil, plain TCP is used.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Answer handles peer queries.
	Answer func(peerquery.Question) peerquery.Answer
	// Refuse returns an error if a replica's messages must not reach Dragonboat, or [ErrUndecided]
	// if that is not known yet. leads is set if only a leader sends such messages. If Refuse is nil,
	// all messages are accepted.
	Refuse func(from uint64, leads bool) error
	// Level returns the feature level recorded in the data directory. Messages are sent only to
	// servers that support it. If nil, the level is 1.
	Level func() uint64
	// Admit returns an error if a replica's messages must not reach Dragonboat, given the feature
	// level recorded in that replica's data directory (0 if not reported). Before accepting them,
	// it records a higher level in this server's directory. If nil, all messages are accepted.
	Admit func(from, level uint64) error
	// Meet checks a peer's response about this replica before the first message on each connection.
	// An error prevents sending. It may be nil.
	Meet func(peerquery.Answer) error
	// Running reports whether Dragonboat has started the replica. Snapshots are rejected until
	// then, because starting the replica would delete their files or miss their arrival. If nil,
	// the replica counts as running after [Transport.Release].
	Running func() bool
	// SpaceFor returns an error if an incoming snapshot does not fit on disk. It may be nil.
	SpaceFor func(snapshotBytes uint64) error
	// CheckSnapshot returns an error if a snapshot file must not be sent. It may be nil.
	CheckSnapshot func(path string) error
	// Electable reports whether this replica could win an election without its leader's vote. It
	// must not block. If nil, the replica counts as electable.
	Electable func() bool
	// DurableIndex returns the highest commit index that may be sent. If nil, there is no cap.
	DurableIndex func() uint64
	// DurableTerm returns the term on disk. Appends of later terms are not sent. It may be nil.
	DurableTerm func() uint64
	// Backlogged reports whether this replica should accept no entries for now. It may be nil.
	Backlogged func() bool
	// Leadership coordinates leadership transfers. If nil, Raft handles them alone.
	Leadership Leadership
	// AwaitDurable waits until the saved entries up to index are on disk. It may be nil if saves
	// are synchronous.
	AwaitDurable func(index uint64) error
	// Reads is updated with the term that this replica leads and the commit indexes that it sends.
	// It may be nil.
	Reads *readindex.Record
	// Offers holds the latest entry that this replica has allowed followers to commit early; see
	// package offers. The index in outgoing ReadIndex responses is raised to include that entry.
	// Offers may be nil if this replica makes no offers.
	Offers *offers.Leader
	// ReadIndex handles read index queries. If nil, this replica confirms no reads for its peers.
	ReadIndex func() readindex.Answer

	// TakeEntry receives a forwarded entry, which it must not retain. It returns false if the entry
	// did not originate from the sender. If nil, entries are dropped.
	TakeEntry func(from uint64, entry []byte) bool
	// TakePipelined is like TakeEntry for [EntrySender.SendPipelined]. If nil, TakeEntry is used.
	TakePipelined func(from uint64, entry []byte) bool

	// MayForward reports whether a proposal that Raft has queued for a leader should still be sent.
	// If nil, all proposals are sent.
	MayForward func(leader uint64, e *raftpb.Entry) bool

	// HeartbeatOverdue is how long Raft may produce no heartbeat or heartbeat response before the
	// transport repeats the last one. Zero disables repeating.
	HeartbeatOverdue time.Duration
	// RepeatHeartbeat reports whether to keep repeating heartbeats for this leader and term, given
	// how long Raft has been silent. It is required with HeartbeatOverdue, and must not block.
	RepeatHeartbeat func(leader, term uint64, silent time.Duration) bool

	Log     zerolog.Logger
	Metrics *metrics.Set
}

// ErrUndecided is returned by [Config].Refuse until it knows whether a replica belongs to this
// cluster. The replica's messages are dropped.
var ErrUndecided = errors.New("this replica does not know its members yet")

// Transport is one server's Raft port and its connections to its peers. It acts as its own factory
// for Dragonboat, which starts and closes it. It is safe for concurrent use.
type Transport struct {
	// Immutable after Create.
	cfg        Config
	deployment uint64
	self       peerquery.Question // the query about this replica
	filter     *messageFilter
	// names implements cfg.Dial with cached name lookups. It is nil if the caller set Dial.
	names    *reach.Dialer
	messages raftio.MessageHandler
	chunks   raftio.ChunkHandler
	callers  chan Caller // nil unless Config.Joins
	context  context.Context
	cancel   context.CancelFunc // cancels context when the transport closes

	connectionsRefused, framesRefused, messagesRefused *metrics.Counter

	refusalLines     loglines.Limiter // limits log lines about rejected connections
	certificateLines loglines.Limiter // limits log lines about certificate errors

	running  sync.WaitGroup // the accept loop, and the goroutines of connections and of identify
	released atomic.Bool    // Release has been called, so messages reach Dragonboat
	contacts contacts

	bulkSteps    atomic.Uint64             // pieces of large frames received, of up to readStepBytes each
	resigned     atomic.Uint64             // the term passed to Resign, or 0
	acceptFailed atomic.Pointer[time.Time] // time of the latest failed accept, or nil

	readHeartbeat atomic.Pointer[readHeartbeat] // latest heartbeat with a ReadIndex context, or nil

	mu       sync.Mutex
	closed   bool
	inbound  map[net.Conn]struct{}
	peers    map[string]*peer    // by member name
	failures map[string]error    // why a member's control lane is down; nil while it is connected
	asking   map[uint64]struct{} // replicas that are being identified

	newestLevels map[uint64]uint64 // the newest feature level that each peer reported; guarded by mu
}

// New returns a transport that does nothing before Dragonboat starts it.
func New(cfg Config) *Transport {
	var names *reach.Dialer
	if cfg.Dial == nil {
		names = reach.New(dialTCP)
		cfg.Dial = names.DialContext
	}
	if cfg.Book == nil {
		cfg.Book = addressbook.New(nil, nil)
	}
	if cfg.Reads == nil {
		cfg.Reads = new(readindex.Record)
	}
	if cfg.ReadIndex == nil {
		cfg.ReadIndex = func() readindex.Answer { return readindex.Answer{} }
	}
	if cfg.TakeEntry == nil {
		cfg.TakeEntry = func(uint64, []byte) bool { return true }
	}
	if cfg.MayForward == nil {
		cfg.MayForward = func(uint64, *raftpb.Entry) bool { return true }
	}
	if cfg.TakePipelined == nil {
		cfg.TakePipelined = cfg.TakeEntry
	}
	if cfg.Refuse == nil {
		cfg.Refuse = func(uint64, bool) error { return nil }
	}
	if cfg.Level == nil {
		cfg.Level = func() uint64 { return 1 }
	}
	if cfg.Admit == nil {
		cfg.Admit = func(uint64, uint64) error { return nil }
	}
	if cfg.SpaceFor == nil {
		cfg.SpaceFor = func(uint64) error { return nil }
	}
	counter := func(name metric.Name) *metrics.Counter { return cfg.Metrics.NewCounter(string(name)) }
	t := &Transport{
		cfg: cfg, self: peerquery.Question{Replica: cfg.Replica, Cluster: cfg.Cluster}, filter: newMessageFilter(cfg.Shard, cfg.Replica, cfg.Members),
		connectionsRefused: counter(metric.LogConnectionsRefused),
		framesRefused:      counter(metric.LogFramesRefused),
		messagesRefused:    counter(metric.LogMessagesRefused),
		contacts:           newContacts(cfg.Reads),
		inbound:            make(map[net.Conn]struct{}), peers: make(map[string]*peer), failures: make(map[string]error), asking: make(map[uint64]struct{}),
		newestLevels: make(map[uint64]uint64),
	}
	t.context, t.cancel = context.WithCancel(context.Background())
	t.names = names
	if cfg.Joins {
		t.callers = make(chan Caller)
	}
	return t
}

// Create implements Dragonboat's TransportFactory.
func (t *Transport) Create(host config.NodeHostConfig, messages raftio.MessageHandler, chunks raftio.ChunkHandler) raftio.ITransport {
	t.deployment, t.messages, t.chunks = host.DeploymentID, messages, chunks
	return t
}

// Validate implements Dragonboat's TransportFactory: it reports whether addr can be dialed.
func (t *Transport) Validate(addr string) bool { return raftaddr.Valid(addr) }

// Name implements ITransport.
func (t *Transport) Name() string { return "coxswain-tcp" }

// Start implements ITransport. It begins accepting connections.
func (t *Transport) Start() error {
	t.running.Go(t.accept)
	if t.names != nil {
		t.running.Go(t.resolvePeers)
	}
	return nil
}

// Release lets messages reach Dragonboat. It is called when the replica starts.
func (t *Transport) Release() { t.released.Store(true) }

// Close implements ITransport. It waits for all goroutines of the transport.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.closed = true
	for c := range t.inbound {
		c.Close()
	}
	t.mu.Unlock()
	t.cancel()
	err := t.cfg.Listener.Close()
	t.running.Wait()
	if t.names != nil {
		t.names.Close()
	}
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// SetMembers replaces the addresses of the initial members.
func (t *Transport) SetMembers(members map[uint64]string) { t.filter.setMembers(members) }

// KnownReplicas returns all known addresses by replica.
func (t *Transport) KnownReplicas() map[uint64]string { return t.filter.known() }

// HasHeard reports whether this process has received a Raft message from a replica.
func (t *Transport) HasHeard(replica uint64) bool { return !t.contacts.last(replica).IsZero() }

// LastHeard returns when a replica's latest message arrived, or the zero time.
func (t *Transport) LastHeard(replica uint64) time.Time { return t.contacts.last(replica) }

// Promised returns the latest term, vote and acknowledged index that this process has received from
// a replica, or the zero value.
func (t *Transport) Promised(replica uint64) peerquery.Promise { return t.contacts.promise(replica) }

// Acknowledged returns the last entry that a replica has acknowledged in a term, or 0.
func (t *Transport) Acknowledged(replica, term uint64) uint64 {
	acknowledged, _ := t.contacts.of(replica).progress(term)
	return acknowledged
}

// Positions returns how far the followers' logs have progressed in term: for each, the last index
// that it has acknowledged, or the index of the snapshot sent to it if that is higher. It omits
// followers that are disconnected or have sent no message after since.
func (t *Transport) Positions(term uint64, since time.Time) (all []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, p := range t.peers {
		id := p.replica.Load()
		if t.failures[name] != nil || !t.contacts.last(id).After(since) {
			continue
		}
		if acknowledged, snapshot := t.contacts.of(id).progress(term); max(acknowledged, snapshot) > 0 {
			all = append(all, max(acknowledged, snapshot))
		}
	}
	return all
}

// Silence returns the time since the latest message from any replica.
func (t *Transport) Silence() time.Duration { return t.contacts.silence() }

// spawn runs f in a goroutine that Close waits for. It reports false if the transport is closed.
func (t *Transport) spawn(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.running.Go(f)
	}
	return !t.closed
}
