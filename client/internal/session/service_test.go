package session

import (
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// service is a model of the servers: the real session table, and a log of writes in place of the tree. Times are real ones since the
// beginning.
type service struct {
	rng     *rand.Rand
	calm    bool // nothing goes wrong any more
	table   *session.Table
	heard   map[session.ID]time.Duration // when the service last heard from a session
	opened  uint64
	zxid    znode.Zxid
	applied []uint64            // the numbers of the writes
	codes   map[Write]wire.Code // the recorded outcomes, by session and sequence number
	history []wire.Event
	horizon znode.Zxid // persistent watches cannot be resumed from before it
	begun   map[wire.WatchID]znode.Zxid
	conns   []*connection
}

// connection is one between the client and a server. Frames arrive late and in order; when it is cut, those on their way are lost or
// still arrive.
type connection struct {
	id       session.ID
	attempt  session.Attempt
	watches  []wire.WatchSpec
	once     bool // there is a one-shot watch on /a
	toServer []frame
	toClient []frame
}

type frame struct {
	at   time.Duration
	body []byte
}

// delayMax is how long a frame takes at most, usually.
const delayMax = 20 * time.Millisecond

func newService(rng *rand.Rand) *service {
	s := &service{rng: rng, table: session.NewTable(), heard: map[session.ID]time.Duration{}, begun: map[wire.WatchID]znode.Zxid{}}
	s.codes = map[Write]wire.Code{}
	s.table.Beat(session.Beat{Server: 1, Boot: 1, Number: 1})
	return s
}

// post puts the frames in b on their way.
func (s *service) post(queue *[]frame, at time.Duration, b []byte) {
	at += time.Duration(s.rng.Int64N(int64(delayMax)))
	if !s.calm && s.rng.IntN(200) == 0 {
		at += time.Duration(s.rng.Int64N(int64(8 * time.Second)))
	}
	if n := len(*queue); n > 0 {
		at = max(at, (*queue)[n-1].at)
	}
	for len(b) > 0 {
		n := 4 + int(binary.BigEndian.Uint32(b))
		*queue = append(*queue, frame{at, b[4:n:n]})
		b = b[n:]
	}
}

// run lets the servers handle what has arrived by now, in order, and ends each session at the first moment at which they may.
func (s *service) run(now time.Duration) {
	for {
		var next *connection
		for _, c := range s.conns {
			if len(c.toServer) > 0 && (next == nil || c.toServer[0].at < next.toServer[0].at) {
				next = c
			}
		}
		if next == nil || next.toServer[0].at > now {
			s.expireSilent(now)
			return
		}
		f := next.toServer[0]
		next.toServer = next.toServer[1:]
		s.expireSilent(f.at)
		if next.id == 0 {
			s.welcome(next, f)
		} else {
			s.request(next, f)
		}
	}
}

func (s *service) expireSilent(now time.Duration) {
	for id, heard := range s.heard {
		if info, ok := s.table.Get(id); ok && now >= heard+time.Duration(info.TimeoutMS)*time.Millisecond {
			s.table.Expire(id, info.Attempt)
		}
	}
}

func (s *service) welcome(c *connection, f frame) {
	h, err := wire.DecodeHello(f.body)
	if err != nil {
		panic(err)
	}
	w := wire.Welcome{Version: wire.ProtocolVersion, Capabilities: wire.CanReplayOneShots, Server: 1, SessionID: h.SessionID, Limits: wire.DefaultLimits(), Zxid: s.zxid}
	w.Limits.Window = 5
	if h.SessionID == 0 {
		s.opened++
		s.zxid++
		w.SessionID, w.Zxid, w.Password = session.ID(s.opened), s.zxid, wire.Password{1, byte(s.opened)}
		w.Code = wire.Code(s.table.Open(w.SessionID, session.Open{
			Secret: sha256.Sum256(w.Password[:]), TimeoutMS: h.TimeoutMS, Server: 1, Boot: 1, Number: s.opened,
		}, false))
	} else {
		w.Code = wire.Code(s.table.Attach(h.SessionID, sha256.Sum256(h.Password[:]), h.Attempt, 1, 1))
	}
	if w.Code == wire.CodeOK {
		info, _ := s.table.Get(w.SessionID)
		w.TimeoutMS, w.LastSeq = info.TimeoutMS, info.Last
		c.id, c.attempt, s.heard[w.SessionID] = w.SessionID, info.Attempt, f.at
	}
	s.post(&c.toClient, f.at, wire.AppendWelcome(nil, &w))
}

func (s *service) request(c *connection, f frame) {
	var r wire.Request
	if err := wire.DecodeRequest(f.body, &r); err != nil {
		panic(err)
	}
	info, alive := s.table.Get(c.id)
	if !alive {
		s.post(&c.toClient, f.at, wire.AppendFailureReply(nil, r.Xid, wire.CodeSessionExpired, s.zxid, nil))
		return
	}
	if info.Attempt != c.attempt {
		s.post(&c.toClient, f.at, wire.AppendGoodbye(nil, wire.CodeSessionMoved, ""))
		return
	}
	s.heard[c.id] = f.at
	reply := wire.AppendEmptyReply(nil, r.Xid, s.zxid)
	switch {
	case r.Kind.Write():
		reply = wire.AppendReply(nil, r.Xid, s.write(c, f.at, &r))
	case r.Kind == wire.Outcomes:
		reply = s.outcomes(&r)
	case r.Kind == wire.Get:
		c.once = true
	case r.Kind == wire.RemoveWatch && r.WatchID == 0:
		c.once = false
	case r.Kind == wire.SetWatches && len(s.history) > 0 && s.history[len(s.history)-1].Zxid > r.Since:
		s.post(&c.toClient, f.at, wire.AppendEvent(nil, &s.history[len(s.history)-1]))
	case r.Kind == wire.SetWatches:
		c.once = true
	case r.Kind == wire.AddWatches:
		s.addWatches(c, f.at, &r)
	}
	s.post(&c.toClient, f.at, reply)
}

// write applies a write under the sequence rule, or loses it on its way into the log.
func (s *service) write(c *connection, at time.Duration, r *wire.Request) []byte {
	info, _ := s.table.Get(c.id)
	if !s.calm && s.rng.IntN(30) == 0 && r.Seq > info.Last {
		return wire.AppendFailure(nil, wire.CodeGap, s.zxid, &znode.Error{Actual: int64(info.Last)})
	}
	verdict, recorded, code := s.table.Admit(c.id, r.Seq, r.Ack)
	switch verdict {
	case session.Replay:
		return recorded
	case session.Refuse:
		return wire.AppendFailure(nil, wire.Code(code), s.zxid, &znode.Error{Actual: int64(info.Last)})
	}
	if r.Kind == wire.Set {
		n := binary.BigEndian.Uint64(r.Ops[0].Data)
		s.applied = append(s.applied, n)
		s.change(at, 1+int(n%3))
	}
	reply := wire.AppendOutcome(nil, r.Kind, s.zxid, []znode.Result{{Path: "/a", Kind: znode.OpSet}})
	if len(r.Ops) == 1 && r.Ops[0].Validate() != nil {
		reply = wire.AppendFailure(nil, wire.CodeBadArguments, s.zxid, r.Ops[0].Validate())
	}
	s.codes[Write{Session: c.id, Seq: r.Seq}] = wire.OutcomeCode(reply)
	s.table.Record(c.id, r.Seq, reply)
	return reply
}

// change makes a transaction of that many events.
func (s *service) change(at time.Duration, events int) {
	s.zxid++
	for i := range events {
		event := wire.Event{Zxid: s.zxid, Type: wire.EventDataChanged, Path: "/a", Data: []byte{byte(i)}}
		s.history = append(s.history, event)
		for _, c := range s.conns {
			if c.once {
				c.once, event.Watch = false, 0
				s.post(&c.toClient, at, wire.AppendEvent(nil, &event))
			}
			for _, spec := range c.watches {
				event.Watch = spec.ID
				s.post(&c.toClient, at, wire.AppendEvent(nil, &event))
			}
		}
	}
}

func (s *service) addWatches(c *connection, at time.Duration, r *wire.Request) {
	for _, spec := range r.WatchList {
		c.watches = append(c.watches, spec)
		if spec.FromNow {
			s.begun[spec.ID] = s.zxid
			continue
		}
		if spec.Since < s.horizon {
			gap := wire.Event{Zxid: s.zxid, Type: wire.EventGap, Path: "/a", Watch: spec.ID, From: spec.Since}
			s.post(&c.toClient, at, wire.AppendEvent(nil, &gap))
			continue
		}
		for _, event := range s.history {
			if event.Watch = spec.ID; event.Zxid > spec.Since {
				s.post(&c.toClient, at, wire.AppendEvent(nil, &event))
			}
		}
	}
}

func (s *service) outcomes(r *wire.Request) []byte {
	count, more := 0, false
	var recorded []byte
	tomb, ok := s.table.Outcomes(r.Target, sha256.Sum256(r.Password[:]), r.FromSeq, func(seq session.Seq, reply []byte) bool {
		if more = count == 2; more {
			return false
		}
		count++
		recorded = wire.AppendRecordedOutcome(recorded, seq, reply)
		return true
	})
	if !ok {
		return wire.AppendFailureReply(nil, r.Xid, wire.CodeNoSession, s.zxid, nil)
	}
	dst, mark := wire.BeginReply(nil, r.Xid, s.zxid)
	dst, entries := wire.BeginOutcomesResult(dst, wire.OutcomesHead{Ended: tomb.Ended, Acked: tomb.Acked, Last: tomb.Last})
	return wire.EndFrame(wire.EndOutcomesResult(append(dst, recorded...), entries, count, more), mark)
}
