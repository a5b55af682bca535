package native

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Watches is one connection's part of the [watch.Table]. It delivers only the events that the
// client may see.
type Watches interface {
	Add(kind wire.WatchKind, path string) error
	Remove(kind wire.WatchKind, path string) bool
	RemoveID(id wire.WatchID) bool
	CatchUp(since znode.Zxid, list watch.List, deliver func(watch.Notification)) error
	Begin(specs []wire.WatchSpec) error
	Replaying() bool // true from Begin until Step is done
	Step(capacity int, deliver func(watch.Notification)) (done bool)
}

// watch sets a one-shot watch. At the watch limit it fails the read and returns false.
func (r *Responder) watch(kind wire.WatchKind, path string) bool {
	err := r.Watches.Add(kind, path)
	if err != nil {
		r.fail(wire.CodeTooMany, &znode.Error{Path: path, Detail: err.Error()})
	}
	return err == nil
}

// setWatches restores one-shot watches after a reconnect and delivers their missed events.
func (r *Responder) setWatches(req *wire.Request) {
	list := watch.List{Data: req.DataPaths, Exist: req.ExistPaths, Child: req.ChildPaths, History: r.view.History}
	if err := r.Watches.CatchUp(req.Since, list, r.appendEvent); err != nil {
		r.fail(wire.CodeTooMany, &znode.Error{Detail: err.Error()})
	} else {
		r.ok()
	}
}

// addWatches sets persistent watches and replays their missed events. It returns false if more
// events remain.
func (r *Responder) addWatches(req *wire.Request) bool {
	if !r.Watches.Replaying() {
		if err := r.Watches.Begin(req.WatchList); err != nil {
			code := wire.CodeTooMany
			if err == watch.ErrDuplicateID {
				code = wire.CodeBadArguments
			}
			r.fail(code, &znode.Error{Detail: err.Error()})
			return true
		}
	}
	if !r.Watches.Step(r.view.Capacity, r.appendEvent) {
		return false
	}
	r.ok()
	return true
}

// removeWatch serves RemoveWatch. It responds with NoWatcher if the watch is not set, which for a
// one-shot watch usually means that it has already fired.
func (r *Responder) removeWatch(req *wire.Request) {
	var found bool
	if req.WatchKind == wire.WatchPersistent {
		found = r.Watches.RemoveID(req.WatchID)
	} else {
		found = r.Watches.Remove(req.WatchKind, req.Path)
	}
	if found {
		r.ok()
	} else {
		r.fail(wire.CodeNoWatcher, &znode.Error{Path: req.Path})
	}
}

func (r *Responder) appendEvent(n watch.Notification) {
	r.out = r.AppendEvent(r.out, r.view.State.Tree(), r.view.Caller, &n)
}

// AppendEvent appends the encoded event n to out, including the node's stat and data if the watch
// requested them.
func (r *Responder) AppendEvent(out []byte, tree *znode.Tree, caller *access.Caller, n *watch.Notification) []byte {
	if n.Node != nil {
		if n.Options&wire.WithStat != 0 {
			stat := n.Stat()
			n.Event.Stat = &stat
		}
		if n.Options&wire.WithData != 0 {
			n.Event.Data = n.Node.Data()
		}
	}
	if n.Event.Type == wire.EventDeleted && n.Event.Watch == 0 {
		if next := watch.NextInLine(tree, n.Event.Path); next != nil && visible.Node(caller, next) {
			n.Event.First = next.Stat().Czxid
		}
	}
	if len(n.Event.Data) < sharedEventValueBytes {
		return wire.AppendEvent(out, &n.Event)
	}
	out, at := wire.AppendEventAround(out, &n.Event)
	r.Share(at, n.Event.Data)
	return out
}
