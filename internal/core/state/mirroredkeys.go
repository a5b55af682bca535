package state

import (
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sorted"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// After a failover, a client may retry a write on a promoted standby that has already received that
// write through the mirror. Mirrors therefore copy a hash of each idempotency key, and the standby
// rejects the retry (rule H-5). They do not copy the replies, because the zxids and paths in those
// are the source's. These values are part of feature level 11.
const (
	// inheritedKeysMax bounds the keys from other clusters to 12 MiB. The oldest are evicted.
	inheritedKeysMax = 1 << 16

	// scopeBytesMax is the maximum length of a key's scope (see [scopeOf]). A longer path is
	// replaced by an ancestor, which is harmless: it only makes more mirrors copy the key.
	scopeBytesMax = 48
)

// scopeOf returns the root of a subtree that contains all paths of req's operations, or "" if there
// are none.
func scopeOf(req *wire.Request) (scope string) {
	for _, ops := range [...][]znode.Op{req.Ops, req.Else} {
		for i := range ops {
			scope = widen(widen(scope, ops[i].Path), ops[i].To)
		}
	}
	return strings.Clone(scope) // copy it, so that a short scope does not keep a long path in memory
}

// widen returns the nearest common ancestor of scope and path that fits in scopeBytesMax. An empty
// scope is ignored, and so is a path that is not absolute.
func widen(scope, path string) string {
	if !strings.HasPrefix(path, "/") {
		return scope
	}
	if scope == "" {
		scope = path
	}
	for len(scope) > scopeBytesMax || !nodepath.Within(path, scope) {
		scope = nodepath.Parent(scope)
	}
	return scope
}

// inheritedID returns the ID under which mirrors copy the key to other clusters. It is a hash of
// the key and the user, so it does not reveal the user's name.
func (id keyID) inheritedID() keyID {
	return keyID{key: fingerprintOf(append(id.key[:], id.user...))}
}

// MirrorKeys returns the idempotency keys of the writes after transaction from and up to
// transaction to that may have touched the subtree at root. It returns only the newest
// [wire.MirrorKeysMax]. The keys of failed writes are included, because one HTTP request can
// consist of several writes, and its retry must stop at the first of them.
func (s *State) MirrorKeys(root string, from, to znode.Zxid) (keys []wire.MirrorKey) {
	for _, table := range [...]*keyTable{&s.keys, &s.inherited} {
		table.newerThan(from, func(r *keyRecord) bool {
			if len(keys) == wire.MirrorKeysMax {
				return false
			}
			if r.zxid <= to && r.scope != "" && nodepath.Overlap(r.scope, root) {
				id := r.keyID
				if table == &s.keys {
					id = id.inheritedID()
				}
				keys = append(keys, wire.MirrorKey{Hash: id.key, Sequence: r.sequence})
			}
			return true
		})
	}
	return keys
}

// newerThan calls visit for each record whose zxid is above the given one, latest expiry first,
// until visit returns false.
func (t *keyTable) newerThan(zxid znode.Zxid, visit func(*keyRecord) bool) {
	if t.queue == nil {
		return
	}
	// A later transaction never has an earlier expiry. So after the first record whose zxid is too
	// low, only records with the same expiry can still qualify, and the scan can stop after those.
	// older holds that expiry.
	var older session.Clock
	sorted.Reverse(t.queue, func(r *keyRecord) bool {
		if r.zxid > zxid {
			return visit(r)
		}
		older = max(older, r.expires)
		return r.expires == older
	})
}

// inheritKeys stores the idempotency keys that the mirror at root copied from its source in
// transaction zxid.
func (s *State) inheritKeys(root string, zxid znode.Zxid, keys []wire.MirrorKey) {
	t, scope := &s.inherited, widen("", root)
	for _, k := range keys {
		r := &keyRecord{keyID: keyID{key: k.Hash}, sequence: k.Sequence, expires: s.keyExpiry(), zxid: zxid, scope: scope}
		if old := t.records[r.keyID]; old != nil {
			r.sequence, r.scope = max(r.sequence, old.sequence), widen(scope, old.scope)
			t.remove(old)
		} else if len(t.records) == inheritedKeysMax {
			oldest, _ := t.queue.Min()
			t.remove(oldest)
		}
		t.add(r)
	}
}

// usedInSource reports whether the write that r describes was already made in the source of a
// mirror. The key counts only if the write's paths overlap the mirrored subtree, so that one team's
// mirror cannot block another team's keys.
func (s *State) usedInSource(r *keyRecord) bool {
	if len(s.inherited.records) == 0 {
		return false
	}
	first := s.inherited.records[r.inheritedID()]
	return first != nil && !first.precedes(r.sequence) && (r.scope == "" || nodepath.Overlap(r.scope, first.scope))
}

// discardReplies drops the stored replies of this cluster's writes to the subtree at root, which a
// mirror is replacing. The keys remain, because the source may hold some of those writes.
func (s *State) discardReplies(root string) {
	for _, old := range s.keys.all() {
		if len(old.reply) == 0 || old.scope == "" || !nodepath.Overlap(old.scope, root) {
			continue
		}
		r := *old
		r.reply = nil
		s.forgetKey(old)
		s.keys.add(&r)
		s.charge(r.user, heldKeys, r.size())
	}
}

// usedBeforeFailover returns the reply to a retry whose first attempt was made before a failover,
// so that its reply is unknown.
func (s *State) usedBeforeFailover() []byte {
	const detail = "this idempotency key was used before a failover; read the nodes to learn the outcome"
	return wire.AppendFailure(nil, wire.CodeForgotten, s.zxid, &znode.Error{Detail: detail})
}
