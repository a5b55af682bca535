package client

import (
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// request handles a request and reports whether the connection goes on.
func (s *service) request(p *peer, r wire.Request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, r)
	todo := proceed
	if s.onRequest != nil {
		todo = s.onRequest(p, &r)
	}
	switch todo {
	case hangUp:
		return false
	case ignore:
		return true
	}
	reply := s.carryOut(p, &r)
	if todo == loseReply {
		return false
	}
	p.out <- reply
	return r.Kind != wire.CloseSession
}

func (s *service) carryOut(p *peer, r *wire.Request) []byte {
	if info, ok := s.table.Get(p.id); !ok {
		return wire.AppendFailureReply(nil, r.Xid, wire.CodeSessionExpired, s.zxid, nil)
	} else if info.Attempt != p.attempt {
		return wire.AppendGoodbye(nil, wire.CodeSessionMoved, "")
	}
	if s.reply != nil {
		if frame := s.reply(r); frame != nil {
			return frame
		}
	}
	switch {
	case r.Kind.Write():
		return wire.AppendReply(nil, r.Xid, s.write(p, r))
	case r.Kind == wire.SetWatches:
		s.setWatches(p, r)
	case r.Kind == wire.AddWatches:
		return s.addWatches(p, r)
	case r.Kind == wire.RemoveWatch && r.WatchID != 0:
		if !p.removeWatch(r.WatchID) {
			return wire.AppendFailureReply(nil, r.Xid, wire.CodeNoWatcher, s.zxid, nil)
		}
	case r.Kind == wire.RemoveWatch:
		if key := (watchKey{r.WatchKind, r.Path}); !p.watches[key] {
			return wire.AppendFailureReply(nil, r.Xid, wire.CodeNoWatcher, s.zxid, nil)
		}
		delete(p.watches, watchKey{r.WatchKind, r.Path})
	case r.AtLeast > s.zxid:
		return wire.AppendFailureReply(nil, r.Xid, wire.CodeNotReached, s.zxid, &znode.Error{Path: r.Path})
	case r.Kind == wire.Outcomes:
		return s.outcomes(r)
	case r.Kind == wire.List:
		return s.list(r)
	case r.Kind == wire.Sessions:
		return s.sessions(r)
	case r.Kind.Read() && r.Kind != wire.Sync:
		return s.read(p, r)
	}
	return wire.AppendEmptyReply(nil, r.Xid, s.zxid)
}

// write carries out a numbered write under the sequence rule.
func (s *service) write(p *peer, r *wire.Request) []byte {
	verdict, recorded, code := s.table.Admit(p.id, r.Seq, r.Ack)
	switch verdict {
	case session.Replay:
		return recorded
	case session.Refuse:
		info, _ := s.table.Get(p.id)
		return wire.AppendFailure(nil, wire.Code(code), s.zxid, &znode.Error{Actual: int64(info.Last)})
	}
	var changes []znode.Change
	var outcome []byte
	switch r.Kind {
	case wire.CloseSession:
		s.zxid++
		changes = s.tree.CloseOwner(znode.Txn{Zxid: s.zxid, Owner: uint64(p.id)}, uint64(p.id), nil)
		outcome = wire.AppendOutcome(nil, r.Kind, s.zxid, nil)
		s.table.Close(p.id)
	case wire.KillSession:
		outcome, changes = s.kill(p, r)
	default:
		outcome, changes = s.operate(p, r)
	}
	if r.Kind != wire.CloseSession {
		s.table.Record(p.id, r.Seq, outcome)
	}
	s.fire(changes)
	return outcome
}

// fire sends the events of changes to the watches.
func (s *service) fire(changes []znode.Change) {
	s.history = append(s.history, happened{s.zxid, changes})
	for p := range s.peers {
		for _, c := range changes {
			event := wire.Event{Zxid: s.zxid, Type: wire.EventType(c.Type), Path: c.Path}
			data, child := watchKey{wire.WatchData, c.Path}, watchKey{wire.WatchChild, c.Path}
			if p.watches[data] || c.Type == znode.Deleted && p.watches[child] {
				delete(p.watches, data)
				if c.Type == znode.Deleted {
					delete(p.watches, child)
				}
				p.out <- wire.AppendEvent(nil, &event)
			}
			parent := watchKey{wire.WatchChild, nodepath.Parent(c.Path)}
			if c.Type != znode.DataChanged && p.watches[parent] {
				delete(p.watches, parent)
				p.out <- wire.AppendEvent(nil, &wire.Event{Zxid: s.zxid, Type: wire.EventChildrenChanged, Path: parent.path})
			}
			p.tell(p.persistent, s.zxid, &c)
		}
	}
}

// setWatches sets watches again, or sends the event of what has changed (W-13).
func (s *service) setWatches(p *peer, r *wire.Request) {
	one := func(key watchKey, event wire.EventType) {
		if event == 0 {
			p.watches[key] = true
			return
		}
		p.out <- wire.AppendEvent(nil, &wire.Event{Zxid: s.zxid, Type: event, Path: key.path})
	}
	for _, path := range r.DataPaths {
		n := s.tree.Get(path)
		switch {
		case n == nil:
			one(watchKey{wire.WatchData, path}, wire.EventDeleted)
		case n.Stat().Mzxid > r.Since:
			one(watchKey{wire.WatchData, path}, wire.EventDataChanged)
		default:
			one(watchKey{wire.WatchData, path}, 0)
		}
	}
	for _, path := range r.ExistPaths {
		if s.tree.Get(path) != nil {
			one(watchKey{wire.WatchData, path}, wire.EventCreated)
		} else {
			one(watchKey{wire.WatchData, path}, 0)
		}
	}
	for _, path := range r.ChildPaths {
		n := s.tree.Get(path)
		switch {
		case n == nil:
			one(watchKey{wire.WatchChild, path}, wire.EventDeleted)
		case n.Stat().Pzxid > r.Since:
			one(watchKey{wire.WatchChild, path}, wire.EventChildrenChanged)
		default:
			one(watchKey{wire.WatchChild, path}, 0)
		}
	}
}

// read answers a read and sets its watch.
func (s *service) read(p *peer, r *wire.Request) []byte {
	dst, mark := wire.BeginReply(nil, r.Xid, s.zxid)
	if r.Kind == wire.MultiRead {
		dst = wire.BeginMultiReadResult(dst, len(r.Reads))
		for _, one := range r.Reads {
			part := &wire.Request{Kind: one.Kind, Path: one.Path}
			if s.tree.Get(one.Path) == nil {
				dst = wire.AppendFailedPart(dst, wire.CodeNoNode, &znode.Error{Path: one.Path})
			} else {
				dst = s.result(wire.AppendPart(dst), p, part)
			}
		}
		return wire.EndFrame(dst, mark)
	}
	if n := s.tree.Get(r.Path); n == nil && r.Kind != wire.Ephemerals {
		if r.Watch && r.Kind == wire.Exists {
			p.watches[watchKey{wire.WatchData, r.Path}] = true
		}
		return wire.AppendFailureReply(nil, r.Xid, wire.CodeNoNode, s.zxid, &znode.Error{Path: r.Path})
	}
	return wire.EndFrame(s.result(dst, p, r), mark)
}

// result appends the result of a read of a node that is there.
func (s *service) result(dst []byte, p *peer, r *wire.Request) []byte {
	var stat znode.Stat
	n := s.tree.Get(r.Path)
	if n != nil {
		stat = n.Stat()
	}
	kind := wire.WatchData
	count, more := 0, false
	switch r.Kind {
	case wire.Get:
		dst = wire.AppendGetResult(dst, n.Data(), &stat)
	case wire.Exists:
		dst = wire.AppendExistsResult(dst, &stat)
	case wire.Descendants:
		below, _ := s.tree.Descendants(r.Path)
		dst = wire.AppendInt(wire.AppendArray(dst, 1), below)
	case wire.Children:
		kind = wire.WatchChild
		out, list := wire.BeginChildrenResult(dst)
		s.tree.Children(r.Path, r.After, func(name string, child *znode.Node) bool {
			more = count == s.pageLimit(r.Limit)
			if more {
				return false
			}
			count++
			if r.WithStat || r.WithData {
				out = wire.AppendNodeEntry(out, name, child, r.WithStat, r.WithData)
			} else {
				out = wire.AppendEntry(out, name)
			}
			return true
		})
		dst = wire.EndChildrenResult(out, list, count, more, &stat)
	case wire.Ephemerals:
		out, list := wire.BeginEphemeralsResult(dst)
		s.tree.Ephemerals(uint64(p.id), r.Path, r.After, func(path string) bool {
			more = count == s.pageLimit(r.Limit)
			if more {
				return false
			}
			count++
			out = wire.AppendString(out, path)
			return true
		})
		dst = wire.EndEphemeralsResult(out, list, count, more)
	}
	if r.Watch {
		p.watches[watchKey{kind, r.Path}] = true
	}
	return dst
}

func (s *service) pageLimit(asked int) int {
	if asked == 0 || asked > int(s.limits.Page) {
		return int(s.limits.Page)
	}
	return asked
}
