package zookeeper

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// server does for its connections what package server does, without sockets and locks: each request is carried out at once.
type server struct {
	t       testing.TB
	state   *state.State
	ring    *watch.Ring
	table   *watch.Table[*connection]
	header  state.Header
	opened  uint64
	attempt session.Attempt
}

func newServer(t testing.TB) *server {
	s := &server{t: t, state: state.New(), ring: watch.NewRing(1<<20, 1<<40), table: watch.NewTable[*connection](), header: state.Header{Server: 1, Boot: 1, TimeMS: 1}}
	s.apply(func(b *state.Batch) { b.Raise(feature.First, state.LevelNewest, state.ClusterID{1}) })
	return s
}

// apply applies one command, delivers its notifications and returns its last effect.
func (s *server) apply(fill func(*state.Batch)) (last state.Effect) {
	var b state.Batch
	fill(&b)
	s.header.Number++
	s.state.Begin(b.Entry(nil, s.header))
	for _, e := range s.state.Step() {
		if e.Kind == state.Changed {
			s.table.Fire(e.Zxid, e.Changes, func(c *connection, n watch.Notification) {
				if c.mayKnow(&n) {
					c.next(c.client.Told(c.out, &n))
				}
			})
			s.ring.Append(e.Zxid, e.Changes, 0)
		}
		if e.Kind != state.Ended {
			last = e
		}
	}
	return last
}

// connection is one connection of a client, with the frames that were sent to it.
type connection struct {
	*server
	client   Client
	id       session.ID
	attempt  session.Attempt
	password []byte
	identity access.Identity
	replay   *watch.Replay[*connection]
	room     int
	xid      int32
	request  wire.Request
	out      []byte
	more     bool // the last answer is not complete
	closed   bool
}

// connect opens a session.
func (s *server) connect() *connection { return s.attach(&connection{}, 0) }

// reconnect attaches the session of an earlier connection, whose client has seen all changes up to since.
func (c *connection) reconnect(since znode.Zxid) *connection {
	c.table.Drop(c)
	return c.attach(c, since)
}

func (s *server) attach(before *connection, since znode.Zxid) *connection {
	s.t.Helper()
	s.attempt++
	c := &connection{server: s, attempt: s.attempt, room: 1 << 20, identity: access.Identity{IDs: []access.ID{{Scheme: access.IP, Name: "10.1.2.3"}}}}
	request := jute.AppendConnectRequest(nil, &jute.ConnectRequest{SessionID: uint64(before.id), Password: before.password, TimeoutMS: 10_000, LastZxidSeen: since, HasReadOnly: true})
	hello, err := c.client.Connect(request[4:])
	if err != nil {
		s.t.Fatal(err)
	}
	w := wire.Welcome{}
	var e state.Effect
	if hello.SessionID == 0 {
		s.opened++
		w.Password = wire.Password{byte(s.opened)}
		s.apply(func(b *state.Batch) { b.Beat(s.opened, false) })
		e = s.apply(func(b *state.Batch) {
			b.Open(s.opened, session.Secret(append(w.Password[:], w.Password[:]...)), hello.TimeoutMS, "", &c.identity)
		})
		c.attempt = e.Attempt
	} else {
		e = s.apply(func(b *state.Batch) {
			b.Attach(hello.SessionID, session.Secret(append(hello.Password[:], hello.Password[:]...)), c.attempt, &c.identity, "")
		})
	}
	w.Code, w.SessionID, w.TimeoutMS, w.LastSeq = e.Code, e.Session, e.TimeoutMS, e.Last
	answer, err := jute.DecodeConnectResponse(c.client.AppendConnected(nil, &w)[4:])
	if err != nil || !answer.HasReadOnly || answer.ReadOnly || len(answer.Password) != jute.PasswordBytes {
		s.t.Fatalf("%+v, %v", answer, err)
	}
	c.id, c.password = session.ID(answer.SessionID), answer.Password
	return c
}

func (c *connection) view() *View {
	return &View{State: c.state, Session: c.id, Caller: c.state.CallerOf(c.identity), Identity: c.identity, Watches: c, Room: c.room}
}

func (c *connection) next(out []byte, next Next) {
	c.out, c.more, c.closed = out, next == More, c.closed || next == Close
}

// send has the server carry out a request.
func (c *connection) send(r *jute.Request) {
	c.t.Helper()
	if r.Xid == 0 {
		c.xid++
		r.Xid = c.xid
	}
	frame := jute.AppendRequest(nil, r)[4:]
	c.serve(frame)
	clear(frame) // as the next one overwrites it
}

// serve carries out the request in a frame.
func (c *connection) serve(frame []byte) {
	c.t.Helper()
	req := &c.request
	a := c.client.Take(frame, req)
	switch a.Do {
	case Ask:
		c.next(c.client.Answer(c.out, c.view(), req, a.Form))
		for steps := 0; c.more; steps++ {
			c.next(c.client.Answer(c.out, c.view(), req, a.Form))
			if steps > 10_000 {
				c.t.Fatalf("the answer to %v never ends", req.Kind)
			}
		}
	case Propose:
		e := c.apply(func(b *state.Batch) { b.WriteBrief(c.id, c.attempt, wire.CodeOK, a.Write) })
		c.next(c.client.Wrote(c.out, req.Xid, a.Form, &e))
	case Authenticate:
		c.identity.IDs = append(c.identity.IDs[:len(c.identity.IDs):len(c.identity.IDs)], DigestID(a.Credentials))
		e := c.apply(func(b *state.Batch) { b.Identify(c.id, c.attempt, a.Seq, &c.identity) })
		c.next(c.client.Wrote(c.out, req.Xid, a.Form, &e))
	case SASL:
		c.next(c.client.Refused(c.out, req.Xid, a.Form, wire.CodeAuthFailed, 0))
	case Ping:
		c.out = c.client.Pong(c.out, req.Xid, c.state.Zxid())
	case Refuse:
		c.next(c.client.Refused(c.out, req.Xid, a.Form, a.Code, c.state.Zxid()))
	case End:
		c.closed = true
	}
}

// reply is an answer with its header.
type reply struct {
	jute.Response
	Zxid znode.Zxid
	Code jute.Code
}

// do sends a request and returns the answer, in front of which there may be notifications: see notifications.
func (c *connection) do(r jute.Request) (got *reply) {
	c.t.Helper()
	got = new(reply)
	c.send(&r)
	frames := c.frames()
	if len(frames) == 0 {
		c.t.Fatalf("%v has no answer", r.Op)
	}
	last := frames[len(frames)-1]
	h, rest, err := jute.DecodeReplyHeader(last)
	if err != nil || h.Xid != r.Xid {
		c.t.Fatalf("the answer to %v has the header %+v, %v", r.Op, h, err)
	}
	got.Zxid, got.Code = h.Zxid, h.Code
	if h.Code == jute.CodeOK || r.Op == jute.OpSASL {
		err = got.Response.Decode(r.Op, rest)
	} else if len(rest) > 0 {
		err = fmt.Errorf("an error with a body of %d bytes", len(rest))
	}
	if err != nil {
		c.t.Fatalf("the answer to %v: %v", r.Op, err)
	}
	return got
}

// frames takes the bodies of all frames that were sent.
func (c *connection) frames() (all [][]byte) {
	for out := c.out; len(out) > 0; {
		d := jute.NewDecoder(out)
		all = append(all, d.Buffer())
		out = d.Rest()
	}
	c.out = nil
	return all
}

// notifications takes the notifications that were sent, as "created /a"; an answer is "answer".
func (c *connection) notifications() string {
	c.t.Helper()
	var all []string
	for _, frame := range c.frames() {
		h, rest, err := jute.DecodeReplyHeader(frame)
		if err != nil {
			c.t.Fatal(err)
		}
		if h.Xid != jute.XidNotification {
			all = append(all, "answer")
			continue
		}
		n, err := jute.DecodeNotification(h, rest)
		if err != nil || n.State != jute.StateConnected {
			c.t.Fatalf("%+v, %v", n, err)
		}
		all = append(all, [...]string{1: "created", 2: "deleted", 3: "changed", 4: "children"}[n.Type]+" "+n.Path)
	}
	return strings.Join(all, ", ")
}

// The connection is its own Watches.

func (c *connection) mayKnow(n *watch.Notification) bool {
	return n.Subject == nil || c.state.CallerOf(c.identity).Allowed(access.Read, n.Subject.Path(), n.Subject.ACL())
}

func (c *connection) deliver(to func(watch.Notification)) func(*connection, watch.Notification) {
	return func(_ *connection, n watch.Notification) {
		if c.mayKnow(&n) {
			to(n)
		}
	}
}

func (c *connection) Add(kind wire.WatchKind, path string) error { return c.table.Add(c, kind, path) }

func (c *connection) Has(kind wire.WatchKind, path string) bool { return c.table.Has(c, kind, path) }

func (c *connection) Remove(kind wire.WatchKind, path string) bool {
	return c.table.Remove(c, kind, path)
}

func (c *connection) RemoveID(id wire.WatchID) bool { return c.table.RemoveID(c, id) }

func (c *connection) CatchUp(since znode.Zxid, list watch.List, deliver func(watch.Notification)) error {
	lookup := func(path string) (znode.Stat, bool) {
		if n := c.state.Tree().Get(path); n != nil {
			return n.Stat(), true
		}
		return znode.Stat{}, false
	}
	return c.table.CatchUp(c, since, list, lookup, c.deliver(deliver))
}

func (c *connection) Begin(specs []wire.WatchSpec) (err error) {
	c.replay, err = c.table.Begin(c, specs)
	return err
}

func (c *connection) Step(room int, deliver func(watch.Notification)) bool {
	return c.table.Step(c.replay, c.ring, c.state.Zxid(), room, c.deliver(deliver))
}
