package server

import (
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/server/internal/etcdpeers"
	"github.com/coxswain-io/coxswain/server/internal/redirect"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// etcdStream implements [etcd.Stream].
type etcdStream struct {
	client *etcdClient
	opened session.Mono
	stream kv.Stream
	space  keyspace.Space // the keyspace being watched

	keyBytes  map[*kv.Watch]int // the size of each watch's span
	confirmed uint64            // the latest [etcd.Arrival] that a barrier has covered
}

func (c *etcdClient) Watch(wake chan<- struct{}) etcd.Stream {
	return &etcdStream{client: c, opened: c.now(), keyBytes: map[*kv.Watch]int{}, stream: kv.Stream{Wake: func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	}}}
}

// view is like [etcdClient.view], but fails if the user has moved to another namespace, or the
// keys to another cluster.
func (s *etcdStream) view(read readFunc, f func(*kv.View) *znode.Error) error {
	return s.client.view(read, func(st *store, v *kv.View) *znode.Error {
		if moved := st.supersededKeys(v); moved != nil {
			return moved
		}
		if len(s.keyBytes) == 0 {
			s.space = v.Space
		} else if v.Space != s.space {
			return &znode.Error{Code: znode.CodeNoAuth, Path: s.space.Keys}
		}
		return f(v)
	})
}

func (s *etcdStream) Add(span kv.Span, start znode.Zxid) (*kv.Watch, znode.Zxid, error) {
	c := s.client
	if start == 0 {
		return s.Start(span, c.owner.server.Arrive())
	}
	priority := budget.Ordinary
	if c.within(etcdpeers.ResumeTime, c.owner.accepted) {
		priority = budget.Restore
	}
	w, now, full, err := s.add(span, start, priority)
	if full != nil {
		return nil, now, etcdError(wire.CodeTooMany, full.Error())
	}
	return w, now, err
}

// Resume adds a watch that may be resuming after a failover. It detects a failover by the age of
// the stream rather than the connection, because etcd's Go client stays connected to all servers
// and opens only a new stream when it fails over.
func (s *etcdStream) Resume(span kv.Span, start znode.Zxid) (*kv.Watch, znode.Zxid, error) {
	c := s.client
	if !c.within(etcdpeers.ResumeTime, s.opened) {
		return s.Add(span, start)
	}
	w, now, full, err := s.add(span, start, budget.Restore)
	switch full.(type) {
	case nil:
		return w, now, err
	case *budget.Full, *watch.Full:
		redirected := c.redirect()
		if redirected {
			return nil, now, etcdError(wire.CodeBusy, full.Error())
		}
	}
	return nil, now, etcdError(wire.CodeTooMany, full.Error())
}

func (c *etcdClient) within(d time.Duration, since session.Mono) bool {
	return int64(c.now()-since) < d.Milliseconds()
}

// add adds a watch. It returns a limit error in full and any other error in err. A resumed watch is
// not exempt from the watch limits, because it is indistinguishable from a new watch that starts at
// the revision of a read.
func (s *etcdStream) add(span kv.Span, start znode.Zxid, priority budget.Priority) (w *kv.Watch, now znode.Zxid, full, err error) {
	c := s.client
	err = s.view(c.replica.read, func(v *kv.View) (failed *znode.Error) {
		now = v.Header()
		keyBytes := len(keyspace.Name(span.Key)) + len(keyspace.Name(span.End))
		class := watchClass{
			priority: priority,
			held:     func(*watch.Table[*conn]) int { return c.watched.Len() },
			headroom: func() (int, bool) { return etcdWaitsMax, isEtcdContender(v, span) },
		}
		full = c.addWatches(class, func(a watch.Adder[*conn]) error {
			return a.Admit(&c.watched, keyBytes, c.watchBytes()+etcdWatchBytes+keyBytes)
		})
		if full != nil {
			return nil
		}
		c.watches.with(func(t *watch.Table[*conn]) {
			w, failed = c.watches.etcd.Add(v, &s.stream, span, start)
			if w == nil {
				c.releaseWatch(t, keyBytes)
			} else {
				s.keyBytes[w] = keyBytes
				c.watches.etcdWatchers[c] = struct{}{}
			}
		})
		return failed
	})
	return w, now, full, err
}

// watchBytes returns the memory of c's watches. The caller holds the watch table's lock.
func (c *etcdClient) watchBytes() int {
	return c.watched.Len()*etcdWatchBytes + c.watched.PathBytes()
}

func (c *etcdClient) releaseWatch(t *watch.Table[*conn], keyBytes int) {
	t.Release(&c.watched, keyBytes)
	if c.watched.Len() == 0 {
		delete(c.watches.etcdWatchers, c)
	}
	_ = c.chargeWatches(c.watchBytes(), budget.Always) // shrinking always succeeds
}

func (s *etcdStream) Remove(w *kv.Watch) {
	c := s.client
	c.replica.read(func(*store) {
		c.watches.with(func(t *watch.Table[*conn]) {
			c.releaseWatch(t, s.keyBytes[w])
			c.watches.etcd.Remove(w)
		})
	})
	delete(s.keyBytes, w)
}

// inTurn returns a [readFunc] that runs its argument through the [turnScheduler].
func (s *etcdStream) inTurn(class turnClass) readFunc {
	return func(f func(*store)) { s.client.replica.turns.do(class, f) }
}

func (s *etcdStream) Poll() (batches []kv.Batch, err error) {
	var far bool
	err = s.view(s.inTurn(urgentTurn), func(v *kv.View) *znode.Error {
		far = s.stream.FarBehind(v)
		if !far {
			batches = s.stream.Poll(v)
		}
		return nil
	})
	if far {
		err = s.view(s.inTurn(bulkTurn), func(v *kv.View) *znode.Error {
			batches = s.stream.Poll(v)
			return nil
		})
	}
	for _, b := range batches {
		s.client.counters.Add(metric.WatchEvents, len(b.Events))
		if b.Err == nil {
			continue
		}
		s.Remove(b.Watch)
		if b.Err.Code == kv.CodeCompacted {
			s.client.counters.Inc(metric.WatchGaps)
		}
	}
	return batches, err
}

func (s *etcdStream) Progress(visit func(*kv.Watch)) (now znode.Zxid) {
	// On an error, no watch is reported as up to date.
	_ = s.view(s.client.replica.read, func(v *kv.View) *znode.Error {
		now = v.Header()
		for w := range s.keyBytes {
			if w.Current(v) {
				visit(w)
			}
		}
		return nil
	})
	return now
}

func (s *etcdStream) Close() {
	for w := range s.keyBytes {
		s.Remove(w)
	}
}

// isEtcdContender reports whether span is a single key that ends in the ID of an existing lease.
// etcd's locks and elections name their keys that way.
func isEtcdContender(v *kv.View, span kv.Span) bool {
	lease, err := strconv.ParseInt(span.Key[strings.LastIndexByte(span.Key, '/')+1:], 16, 64)
	return span.End == "" && err == nil && v.Tree.Get(v.Space.Lease(lease)) != nil
}

// etcdOrigin identifies a client across connections, since the protocol has no sessions.
type etcdOrigin struct {
	user string
	addr netip.Addr
}

// redirect is called when a resumed watch exceeds a limit on this server. It reports whether the
// client should retry the watch on another server. Clients retry without telling the application,
// so redirects stop after etcdpeers.ResumeTime, and the application then gets the error.
func (c *etcdClient) redirect() bool {
	origin := etcdOrigin{c.principal.Who().User, remoteAddr(c.addr())}
	_, age := c.watches.redirects.Record(origin)
	if age >= etcdpeers.ResumeTime {
		return false
	}
	conn := c.owner
	select {
	case <-time.After(redirect.Delay):
	case <-conn.closing.Done():
	}
	// Close a recently accepted connection, because behind a load balancer the client reaches
	// another server only by reconnecting. Keep an older connection: it did not come from a
	// failover, and closing it could interrupt calls that wait for locks.
	if c.within(etcdpeers.ResumeTime, conn.accepted) {
		conn.Conn.Close()
	}
	return true
}
