package client

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"math"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// service is a cluster in one process, as simple as possible: the real session table and the real tree under one mutex, without log and
// time. Every connection is a net.Pipe. Tests script the faults.
type service struct {
	mu    sync.Mutex
	table *session.Table
	tree  *znode.Tree
	zxid  znode.Zxid
	past  map[znode.Zxid][]*znode.Node // the trees at which recursive lists have begun
	peers map[*peer]bool

	// script; guarded by mu
	onDial    func(addr string) error                 // nil error: go on
	onHello   func(addr string, h *wire.Hello) answer // before the session table sees it
	onRequest func(p *peer, r *wire.Request) answer   // before anything else sees it
	reply     func(r *wire.Request) []byte            // answers instead of the service; nil: it does not
	onFrame   func(p *peer, frame []byte) answer      // before it is sent: proceed or hangUp
	horizon   znode.Zxid                              // persistent watches cannot be resumed from before it
	limits    wire.Limits
	users     map[string]string // who may connect, with their passwords; nil: everybody
	servers   map[string]session.Server
	boot      session.Boot            // of all servers
	cluster   wire.Cluster            // of the service
	others    map[string]wire.Cluster // by address: servers that belong to another cluster, and know no session of this one

	// what happened
	hellos   []wire.Hello
	dialed   []string
	requests []wire.Request // every request of every connection, in order
	applied  []string       // the paths of carried out writes, in order
	history  []happened     // all changes
}

// answer is what a script makes of a hello or a request.
type answer uint8

const (
	proceed   answer = iota // as a server does
	hangUp                  // close the connection at once
	loseReply               // carry it out, then close the connection without a reply
	ignore                  // neither carry it out nor answer
)

// watchKey is what a server knows a one-shot watch by.
type watchKey struct {
	kind wire.WatchKind
	path string
}

// peer is the server's end of one connection.
type peer struct {
	service *service
	conn    net.Conn
	addr    string
	id      session.ID
	attempt session.Attempt
	watches map[watchKey]bool // guarded by service.mu

	persistent []wire.WatchSpec // guarded by service.mu

	out  chan []byte // frames for the writer; closed when the reader ends
	gone chan struct{}
}

func newService(servers ...string) *service {
	s := &service{
		table: session.NewTable(), tree: znode.NewTree(), peers: map[*peer]bool{}, limits: wire.DefaultLimits(),
		servers: map[string]session.Server{}, boot: 1, past: map[znode.Zxid][]*znode.Node{},
	}
	for i, addr := range servers {
		id := session.Server(i + 1)
		s.servers[addr] = id
		s.table.Beat(session.Beat{Server: id, Boot: 1, Number: 1})
	}
	return s
}

// config is for a client of all servers.
func (s *service) config() Config {
	cfg := Config{Name: "test", DialContext: s.dial, DisableRenewal: true}
	for addr := range s.servers {
		cfg.Servers = append(cfg.Servers, addr)
	}
	slices.Sort(cfg.Servers)
	return cfg
}

func (s *service) script(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

var errRefused = errors.New("connection refused")

func (s *service) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	s.mu.Lock()
	s.dialed = append(s.dialed, addr)
	var err error
	if s.onDial != nil {
		err = s.onDial(addr)
	}
	s.mu.Unlock()
	if errors.Is(err, context.DeadlineExceeded) {
		<-ctx.Done() // a host that does not answer
		return nil, ctx.Err()
	} else if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	p := &peer{service: s, conn: far, addr: addr, watches: map[watchKey]bool{}, out: make(chan []byte, 1<<16), gone: make(chan struct{})}
	go p.write()
	go p.read()
	return near, nil
}

func (p *peer) write() {
	for frame := range p.out {
		todo := proceed
		p.service.script(func() {
			if p.service.onFrame != nil {
				todo = p.service.onFrame(p, frame)
			}
		})
		if todo == hangUp {
			break
		}
		if _, err := p.conn.Write(frame); err != nil {
			break
		}
	}
	_ = p.conn.Close()
	for range p.out { // until the reader closes it
	}
}

func (p *peer) read() {
	defer close(p.gone)
	defer close(p.out)
	defer p.service.forget(p)
	frames := wire.NewFrameReader(p.conn, wire.HelloFrameMax)
	body, err := frames.Next()
	if err != nil {
		return
	}
	hello, err := wire.DecodeHello(body)
	if err != nil || !p.service.welcome(p, &hello) {
		return
	}
	frames.SetLimit(wire.FrameMax)
	for {
		body, err := frames.Next()
		if err != nil {
			return
		}
		var r wire.Request
		if err := wire.DecodeRequest(body, &r); err != nil {
			panic(err) // the client sends what no server understands
		}
		if !p.service.request(p, r) {
			return
		}
	}
}

func (s *service) forget(p *peer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.peers, p)
}

// welcome handles a hello and reports whether the connection goes on.
func (s *service) welcome(p *peer, h *wire.Hello) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.Version == 0 { // a probe, which a running server rejects at once
		p.out <- wire.AppendWelcome(nil, &wire.Welcome{Version: wire.ProtocolVersion, Code: wire.CodeVersionMismatch})
		return false
	}
	if h.LastZxid == math.MaxInt64 { // a readiness probe
		cluster := cmp.Or(s.others[p.addr], s.cluster)
		w := wire.Welcome{Version: wire.ProtocolVersion, Code: wire.CodeZxidAhead, Cluster: cluster}
		p.out <- wire.AppendWelcome(nil, &w)
		return false
	}
	s.hellos = append(s.hellos, *h)
	if s.onHello != nil {
		switch s.onHello(p.addr, h) {
		case hangUp:
			return false
		case ignore:
			return true
		}
	}
	w := wire.Welcome{Version: wire.ProtocolVersion, Capabilities: wire.CanReplayOneShots, Server: s.servers[p.addr], SessionID: h.SessionID, Limits: s.limits, Zxid: s.zxid, Cluster: s.cluster}
	other, elsewhere := s.others[p.addr]
	if elsewhere {
		w.Cluster = other
	}
	switch {
	case elsewhere && h.SessionID != 0:
		w.Code = wire.CodeSessionExpired
	case s.users != nil && (h.User == "" || s.users[h.User] != string(h.Secret)):
		w.Code, w.Detail = wire.CodeAuthFailed, "the user is unknown, or the password is wrong"
	case h.Version != wire.ProtocolVersion:
		w.Code = wire.CodeVersionMismatch
	case h.LastZxid > s.zxid:
		w.Code = wire.CodeZxidAhead
	case h.SessionID == 0:
		s.zxid++
		w.SessionID, w.Zxid = session.ID(s.zxid), s.zxid
		w.Password = wire.Password{1, 15: byte(s.zxid)}
		number := uint64(len(s.hellos))
		w.Code = wire.Code(s.table.Open(w.SessionID, session.Open{Secret: sha256.Sum256(w.Password[:]), TimeoutMS: h.TimeoutMS, Server: w.Server, Boot: s.boot, Number: number, Name: h.Name}, false))
	default:
		if h.Attempt == 0 {
			info, _ := s.table.Get(h.SessionID)
			h.Attempt = info.Attempt + 1
		}
		w.Code = wire.Code(s.table.Attach(h.SessionID, sha256.Sum256(h.Password[:]), h.Attempt, w.Server, s.boot))
	}
	if w.Code == wire.CodeOK {
		info, _ := s.table.Get(w.SessionID)
		w.TimeoutMS, w.LastSeq = info.TimeoutMS, info.Last
		p.id, p.attempt = w.SessionID, info.Attempt
		s.peers[p] = true
	}
	p.out <- wire.AppendWelcome(nil, &w)
	return w.Code == wire.CodeOK
}

// set changes a node from outside of any session, and creates it if need be.
func (s *service) set(path, data string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	op := znode.Op{Kind: znode.OpSet, Path: path, Data: []byte(data)}
	if s.tree.Get(path) == nil {
		op.Kind = znode.OpCreate
	}
	s.outside(op)
}

// remove deletes a node from outside of any session.
func (s *service) remove(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outside(znode.Op{Kind: znode.OpDelete, Path: path})
}

func (s *service) outside(ops ...znode.Op) {
	s.zxid++
	_, changes, err := s.tree.Apply(znode.Txn{Zxid: s.zxid, Owner: 1 << 60}, ops, nil, nil)
	if err != nil {
		panic(err)
	}
	s.fire(changes)
}

// expire ends a session as the service does when nothing was heard from it.
func (s *service) expire(id session.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	info, ok := s.table.Get(id)
	if !ok || !s.table.Expire(id, info.Attempt) {
		panic("no such session")
	}
	s.zxid++
	s.fire(s.tree.CloseOwner(znode.Txn{Zxid: s.zxid}, uint64(id), nil))
}

// cut closes all connections.
func (s *service) cut() {
	s.mu.Lock()
	peers := make([]*peer, 0, len(s.peers))
	for p := range s.peers {
		peers = append(peers, p)
	}
	s.mu.Unlock()
	for _, p := range peers {
		_ = p.conn.Close()
		<-p.gone
	}
}

// say sends a frame to all clients.
func (s *service) say(frame []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range s.peers {
		p.out <- frame
	}
}

// connect dials a client of the service and closes it at the end of the test.
func connect(t *testing.T, s *service) *Client {
	t.Helper()
	c, err := Dial(t.Context(), s.config())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = c.Close(ctx)
	})
	return c
}

// pass lets the time of a bubble go by.
func pass(d time.Duration) { <-time.After(d) }
