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

	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/internal/tlsfiles"
	"github.com/coxswain-io/coxswain/server/consensus/addressbook"
	"github.com/coxswain-io/coxswain/server/consensus/loglines"
	"github.com/coxswain-io/coxswain/server/consensus/peerquery"
	"github.com/coxswain-io/coxswain/server/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/server/consensus/readindex"
)

// Config of a [Transport].
type Config struct {
	// Listener is the raft port. The transport closes it.
	Listener net.Listener
	// Credentials secure all connections. Nil: plaintext.
	Credentials *tlsfiles.Credentials
	// Plaintext is set while the members of a cluster change to TLS one by one: connections without TLS are accepted, too, and members that
	// have none are connected to without.
	Plaintext bool
	// Insecure allows plaintext connections to other machines.
	Insecure bool
	// Shard is the number of the Raft group.
	Shard uint64
	// Replica and Cluster are this server's.
	Replica uint64
	Cluster string
	// Members are the raft addresses of the first members by replica id, empty if this replica joins later.
	Members map[uint64]string
	// Book has the addresses of members that have moved. Nil: none has.
	Book *addressbook.Book
	// Joins is set if the replica waits to be added to a cluster, see [Transport.Callers].
	Joins bool

	// Dial opens connections. Nil: plain TCP.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Answer answers the questions of other servers.
	Answer func(peerquery.Question) peerquery.Answer
	// Refuse returns why a replica's messages must not reach Dragonboat, [ErrUndecided] if that is not known yet, or nil. Nil: all may.
	Refuse func(from uint64) error
	// Level returns the feature level for which this server's data directory is marked. Only servers that know it get messages. Nil: the
	// first.
	Level func() uint64
	// Admit returns why messages of a replica must not reach Dragonboat, given the level for which its directory is marked, 0 if it has
	// not said so. It marks this server's directory first, if necessary. Nil: all may.
	Admit func(from, level uint64) error
	// Meet gets the answer of another server to the question about this replica, before the first messages to that server leave. It returns
	// why none may. Nil: all may, and are not asked.
	Meet func(peerquery.Answer) error
	// SpaceFor returns an error if a snapshot of another replica does not fit on the disk. Nil: all fit.
	SpaceFor func(snapshotBytes uint64) error
	// DurableIndex is the index of the last entry on this replica's disk. Nil: messages promise what Dragonboat says.
	DurableIndex func() uint64
	// AwaitDurable waits until the saved entries up to index are on disk. Nil: saving is synchronous.
	AwaitDurable func(index uint64) error
	// Reads gets what package readindex must remember of messages that leave. Nil: nobody uses it.
	Reads *readindex.Record
	// ReadIndex answers the question of package readindex. Nil: this replica confirms no reads of others.
	ReadIndex func() readindex.Answer

	// TakeEntry gets an entry that a replica hands over for the log, and does not retain it. It reports false if that replica has not made it.
	// Nil: all are dropped.
	TakeEntry func(from uint64, entry []byte) bool
	// TakePipelined is the same for [EntrySender.SendPipelined]. Nil: TakeEntry is used.
	TakePipelined func(from uint64, entry []byte) bool

	// HeartbeatOverdue is how long Raft may produce no heartbeat or heartbeat response before the
	// transport repeats the last one. Zero: never.
	HeartbeatOverdue time.Duration
	// RepeatHeartbeat reports whether to keep doing so for this leader and term, given how long
	// Raft has been silent. It is required with HeartbeatOverdue, and must not block.
	RepeatHeartbeat func(leader, term uint64, silent time.Duration) bool

	Log     zerolog.Logger
	Metrics *metrics.Set
}

// ErrUndecided is returned by [Config].Refuse while it does not know whether a replica belongs to this cluster. Its messages are dropped.
var ErrUndecided = errors.New("this replica does not know its members yet")

// Transport is the raft port of one server, and its connections to the others. It is the factory that hands itself to Dragonboat, which
// starts and closes it. Its methods may be called by any goroutine.
type Transport struct {
	// Immutable after Create.
	cfg      Config
	self     peerquery.Question // about this replica
	filter   *messageFilter
	messages raftio.MessageHandler
	chunks   raftio.ChunkHandler
	callers  chan Caller // nil unless Config.Joins
	context  context.Context
	cancel   context.CancelFunc // ends context when the transport closes

	connectionsRefused, framesRefused, messagesRefused *metrics.Counter

	refusalLines     loglines.Limiter // for lines about connections that were refused
	certificateLines loglines.Limiter // for lines about members whose TLS files do not match

	running  sync.WaitGroup // the accept loop, every connection's goroutine, and those of identify
	released atomic.Bool    // messages reach Dragonboat
	contacts contacts

	mu       sync.Mutex
	closed   bool
	inbound  map[net.Conn]struct{}
	peers    map[string]*peer    // by member name
	failures map[string]error    // why a member's control lane is down; nil while it is connected
	asking   map[uint64]struct{} // replicas that are being identified
	met      map[string]bool     // addresses whose servers have passed Config.Meet

	newestLevels map[uint64]uint64 // the newest feature level that each peer reported; guarded by mu
}

// New returns a transport that does nothing before Dragonboat starts it.
func New(cfg Config) *Transport {
	if cfg.Dial == nil {
		cfg.Dial = dialTCP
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
	if cfg.TakePipelined == nil {
		cfg.TakePipelined = cfg.TakeEntry
	}
	if cfg.Refuse == nil {
		cfg.Refuse = func(uint64) error { return nil }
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
		met: make(map[string]bool), newestLevels: make(map[uint64]uint64),
	}
	t.context, t.cancel = context.WithCancel(context.Background())
	if cfg.Joins {
		t.callers = make(chan Caller)
	}
	return t
}

// Create implements Dragonboat's TransportFactory.
func (t *Transport) Create(_ config.NodeHostConfig, messages raftio.MessageHandler, chunks raftio.ChunkHandler) raftio.ITransport {
	t.messages, t.chunks = messages, chunks
	return t
}

// Validate implements Dragonboat's TransportFactory: it reports whether addr can be a member's address.
func (t *Transport) Validate(addr string) bool { return raftaddr.Valid(addr) }

// Name implements ITransport.
func (t *Transport) Name() string { return "coxswain-tcp" }

// Start implements ITransport: from now on connections are served.
func (t *Transport) Start() error {
	t.running.Go(t.accept)
	return nil
}

// Release lets messages reach Dragonboat: the replica runs.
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
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// SetMembers replaces the addresses of the first members.
func (t *Transport) SetMembers(members map[uint64]string) { t.filter.setMembers(members) }

// KnownReplicas returns the addresses of all replicas whose address is known.
func (t *Transport) KnownReplicas() map[uint64]string { return t.filter.known() }

// HasHeard reports whether a Raft message of a replica has come since this process started.
func (t *Transport) HasHeard(replica uint64) bool { return !t.contacts.last(replica).IsZero() }

// LastHeard is when the newest message of a replica came, the zero time if none has.
func (t *Transport) LastHeard(replica uint64) time.Time { return t.contacts.last(replica) }

// Promised is the newest promise of a replica in messages to this one, the zero value if none has come since this process started.
func (t *Transport) Promised(replica uint64) peerquery.Promise { return t.contacts.promise(replica) }

// Silence is the time since the newest message of any replica.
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
